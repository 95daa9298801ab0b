"""The parts that all pages share. Every value that comes from a buyer or from Stockade is escaped."""

from html import escape


def page(title: str, body: str, refresh_seconds: int | None = None) -> str:
    return f"""<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width">
{f'<meta http-equiv="refresh" content="{refresh_seconds}">' if refresh_seconds else ''}
<title>{escape(title)} · Example shop</title>
<link rel="stylesheet" href="/static/style.css">
<link rel="icon" href="/static/shoe.svg">
<header><a href="/">Example shop</a></header>
<main>{body}</main>
<footer>This shop is an example for Stockade. It takes no real payments.</footer>"""


def message(title: str, text: str, link: str = "/", link_text: str = "Back to the shop") -> str:
    return page(title, f"""
<section class="card message">
  <h1>{escape(title)}</h1>
  <p role="alert">{escape(text)}</p>
  <a class="button primary" href="{link}">{link_text}</a>
</section>""")


def warning(text: str) -> str:
    return f'<p class="notice warning" role="alert">{escape(text)}</p>'


def table(rows: dict[str, str]) -> str:
    cells = "".join(f'<tr><th scope="row">{escape(name)}<td>{escape(value)}' for name, value in rows.items())
    return f"<table>{cells}</table>"


def price(cents: int) -> str:
    return f"${cents / 100:.2f}"
