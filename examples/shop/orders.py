"""Order numbers. Staff find them in Stockade as the reference of a reservation."""

import re
import secrets

ALPHABET = "23456789ABCDEFGHJKMNPQRSTUVWXYZ"  # It omits characters that look alike, such as 0 and O.


def new_order_number() -> str:
    characters = "".join(secrets.choice(ALPHABET) for _ in range(8))
    return f"{characters[:4]}-{characters[4:]}"


def is_order_number(text: str) -> bool:
    return bool(re.fullmatch(f"[{ALPHABET}]{{4}}-[{ALPHABET}]{{4}}", text))
