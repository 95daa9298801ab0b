"""Reads the calls of the argument sweep from standard input, and prints the outcome of each. See README.md."""

import asyncio
import json
import sys
from typing import Any

from stockade import AsyncStockade, Stockade, StockadeError

PLACEHOLDERS: dict[str, object] = {
    "$nan": float("nan"),
    "$infinity": float("inf"),
    "$unencodable": "\ud800",
    "$function": lambda: 1,
    "$lazy": (number for number in [1]),
    "$set": {1},
    "$bytes": b"$bytes",
}


def expand(value: Any) -> Any:
    if isinstance(value, list):
        return [expand(element) for element in value]
    if isinstance(value, dict):
        return {name: expand(member) for name, member in value.items()}
    return PLACEHOLDERS.get(value, value)


def invoke(client: object, call: dict[str, Any]) -> Any:
    fields = {"from_" if name == "from" else name: value for name, value in call["arguments"][0].items()}
    return getattr(client, call["method"])(**expand(fields))


def describe(result: Any) -> dict[str, str]:
    """Converts a response, an exception, or the outcomes of a batch."""
    if isinstance(result, list):
        return describe(result[0].error) if result else {}
    if not isinstance(result, BaseException):
        return {}
    if isinstance(result, StockadeError) and result.problem:
        return {"echo": result.problem["detail"]}
    if isinstance(result, StockadeError) and result.kind != "invalid":
        raise result
    return {"error": repr(result)}


def make(client: Stockade, call: dict[str, Any]) -> Any:
    try:
        return invoke(client, call)
    except Exception as error:
        return error


async def make_concurrently(client: AsyncStockade, calls: list[dict[str, Any]]) -> list[Any]:
    return await asyncio.gather(*(invoke(client, call) for call in calls), return_exceptions=True)


def main() -> None:
    sweep = json.load(sys.stdin)
    if sweep["concurrent"]:
        results = asyncio.run(make_concurrently(AsyncStockade(sweep["node"], timeout=600), sweep["calls"]))
    else:
        client = Stockade(sweep["node"], timeout=600)
        results = [make(client, call) for call in sweep["calls"]]
    print(json.dumps([describe(result) for result in results]))


main()
