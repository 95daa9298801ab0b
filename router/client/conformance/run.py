"""Reads calls from standard input, runs them with the installed package, and prints the outcome of each."""

import asyncio
import itertools
import json
import sys
from concurrent.futures import ThreadPoolExecutor

import stockade


def describe_error(error: stockade.StockadeError) -> dict[str, object]:
    return {
        "kind": error.kind,
        "code": error.code,
        "unknown": error.unknown,
        "key": error.key,
        "message": str(error),
        "has_request_id": bool(error.request_id),
        "opens_at": error.problem.get("opens_at") if error.problem else None,
    }


def describe_outcome(outcome: stockade.BatchOutcome[object]) -> dict[str, object]:
    error = describe_error(outcome.error) if outcome.error else None
    return {"value": outcome.value, "error": error, "has_key": bool(outcome.key), "replayed": outcome.replayed}


def subject(event):
    if event.get("truncated"):
        return "truncated"
    return event["data"].get("reservation", {}).get("id") or event["data"]["sku"]["sku"]


def make(client, call, given, take):
    if call == "webhook_event":
        return stockade.webhook_event(**given)
    answer = getattr(client, call, None) or getattr(client, call + "_")
    if not take:
        return answer(**given)
    return list(itertools.islice((subject(event) for event in answer(**given)), take))


async def make_async(client, call, given, take):
    if call == "webhook_event":
        return stockade.webhook_event(**given)
    answer = (getattr(client, call, None) or getattr(client, call + "_"))(**given)
    if not take:
        return await answer
    subjects = []
    async for event in answer:
        subjects.append(subject(event))
        if len(subjects) == take:
            return subjects


async def gather(calls):
    return await asyncio.gather(*calls)


def main():
    outcomes, last = [], None
    for one in json.load(sys.stdin):
        given = one["with"]
        arguments = (one["call"], given, one["take"])
        copies = range(one["concurrent"] or 1)
        for fields in [given, *given.get("actions", [])]:
            if fields.get("id") == "$id":
                fields["id"] = last
        try:
            if one["call"] == "sign_webhook":
                secret = stockade.new_webhook_secret()
                answer = stockade.webhook_event(secret, stockade.sign_webhook(secret, given["reference"]), given["reference"])
            elif sys.argv[1:] == ["async"]:
                client = stockade.AsyncStockade(*one["nodes"], ca=one.get("ca"), timeout=one["seconds"])
                for _ in range(one["sequential"] - 1):
                    asyncio.run(make_async(client, *arguments))
                answer = asyncio.run(gather(make_async(client, *arguments) for _ in copies))[0]
            else:
                client = stockade.Stockade(*one["nodes"], ca=one.get("ca"), timeout=one["seconds"])
                for _ in range(one["sequential"] - 1):
                    make(client, *arguments)
                with ThreadPoolExecutor(len(copies)) as threads:
                    calls = [threads.submit(make, client, *arguments) for _ in copies]
                answer = [call.result() for call in calls][0]
            if one["call"].endswith("_batch"):
                answer = [describe_outcome(outcome) for outcome in answer]
            last = answer.get("id", last) if isinstance(answer, dict) else last
            outcomes.append({"answer": answer})
        except stockade.StockadeError as error:
            outcomes.append({"error": describe_error(error)})
    print(json.dumps(outcomes))


main()
