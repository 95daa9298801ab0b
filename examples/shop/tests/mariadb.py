"""Runs a temporary MariaDB server, and the shop's statements on it."""

import getpass
import os
import re
import shutil
import subprocess
import tempfile
import uuid
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pymysql  # pyright: ignore[reportMissingModuleSource]

from database import Database
from tests.cluster import ROOT, wait_until

SCHEMA = (ROOT / "examples/shop/schema.mysql.sql").read_text()
DUPLICATE_KEY = 1062
DEADLOCK = 1213


class Server:
    """A server that listens only on a Unix socket. It stops when the cleanup function that it registers is called."""

    def __init__(self, add_cleanup: Callable[[Callable[[], None]], None]) -> None:
        directory = tempfile.TemporaryDirectory()
        add_cleanup(directory.cleanup)
        path = Path(directory.name)
        self.socket = str(path / "socket")
        options = ["--no-defaults", f"--datadir={path / 'data'}", f"--user={getpass.getuser()}"]
        subprocess.run(["mariadb-install-db", *options, "--auth-root-authentication-method=normal"],
                       check=True, stdout=subprocess.DEVNULL)
        program = shutil.which("mariadbd", path=os.environ["PATH"] + os.pathsep + "/usr/sbin") or "mariadbd"
        self.log = path / "log"
        self.process = subprocess.Popen(
            [program, *options, "--skip-networking", f"--socket={self.socket}", f"--log-error={self.log}"])
        add_cleanup(self.stop)
        wait_until("MariaDB accepts connections", self.is_ready)

    def is_ready(self) -> bool:
        assert self.process.poll() is None, "MariaDB has exited:\n" + self.log.read_text()
        try:
            self.connect().close()
        except pymysql.OperationalError:
            return False
        return True

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()

    def connect(self, database: str | None = None) -> "pymysql.Connection[pymysql.cursors.DictCursor]":
        return pymysql.connect(unix_socket=self.socket, user="root", database=database, charset="utf8mb4",
                               autocommit=True, cursorclass=pymysql.cursors.DictCursor)


def translate(sql: str) -> str:
    """Changes a statement as docs/selling/crash-safe-checkout.md says, and converts its placeholders for PyMySQL."""
    sql = re.sub(r"\blines\b", "`lines`", sql)
    sql = sql.replace("state LIKE '%ing'", "is_unfinished = 1")
    sql = sql.replace(" ON CONFLICT DO NOTHING", "").replace(" RETURNING id", "")
    return sql.replace("?", "%s")


class MySQLDatabase(Database):
    """A new database with the shop's tables. Each statement has its own connection, so statements really overlap."""

    def __init__(self, server: Server) -> None:
        self.server = server
        self.name = "shop_" + uuid.uuid4().hex
        self.before_statement: Callable[[str], None] = lambda sql: None
        with server.connect() as connection, connection.cursor() as cursor:
            cursor.execute(f"CREATE DATABASE {self.name}")
        for statement in SCHEMA.strip().removesuffix(";").split(";\n"):
            self.execute(statement, ())

    def query(self, sql: str, *values: object) -> list[Any]:
        self.before_statement(sql)
        try:
            rows, affected = self.execute(translate(sql), values)
        except pymysql.IntegrityError as error:
            if error.args[0] == DUPLICATE_KEY and "ON CONFLICT DO NOTHING" in sql:
                return []
            raise
        if sql.endswith("RETURNING id"):
            checkout_id = values[0] if sql.startswith("INSERT") else values[-2]
            return [{"id": checkout_id}] if affected else []
        return rows

    def execute(self, sql: str, values: tuple[object, ...]) -> tuple[list[Any], int]:
        """Returns the rows of a statement, and the number of affected rows. It repeats the victim of a deadlock."""
        with self.server.connect(self.name) as connection, connection.cursor() as cursor:
            while True:
                try:
                    affected = cursor.execute(sql, values or None)
                    return list(cursor.fetchall()), affected
                except pymysql.OperationalError as error:
                    if error.args[0] != DEADLOCK:
                        raise
