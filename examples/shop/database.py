"""A SQLite database that several threads can share."""

import sqlite3
import threading
from pathlib import Path

# How long a statement waits for a write of another process. A timeout would end the worker, and with it the shop.
LOCK_TIMEOUT_SECONDS = 60


class Database:
    """Commits each statement immediately, so no rollback can discard the record of a call."""

    def __init__(self, path: Path, schema: str) -> None:
        self.lock = threading.Lock()
        self.connection = sqlite3.connect(path, LOCK_TIMEOUT_SECONDS, isolation_level=None, check_same_thread=False)
        self.connection.row_factory = sqlite3.Row
        self.connection.execute("PRAGMA journal_mode = WAL")
        self.connection.executescript(schema)

    def query(self, sql: str, *values: object) -> list[sqlite3.Row]:
        with self.lock:
            return self.connection.execute(sql, values).fetchall()
