"""Reads calls from standard input, runs them with the installed package, and prints the outcome of each."""

import asyncio
import itertools
import json
import sys
from concurrent.futures import ThreadPoolExecutor

import stockade


def subject(event):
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
        if given.get("id") == "$id":
            given["id"] = last
        try:
            if one["call"] == "sign_webhook":
                secret = stockade.new_webhook_secret()
                answer = stockade.webhook_event(secret, stockade.sign_webhook(secret, given["reference"]), given["reference"])
            elif sys.argv[1:] == ["async"]:
                client = stockade.AsyncStockade(*one["nodes"], timeout=one["seconds"])
                answer = asyncio.run(gather(make_async(client, *arguments) for _ in copies))[0]
            else:
                client = stockade.Stockade(*one["nodes"], timeout=one["seconds"])
                with ThreadPoolExecutor(len(copies)) as threads:
                    calls = [threads.submit(make, client, *arguments) for _ in copies]
                answer = [call.result() for call in calls][0]
            last = answer.get("id", last) if isinstance(answer, dict) else last
            outcomes.append({"answer": answer})
        except stockade.StockadeError as error:
            outcomes.append({"error": {"code": error.code, "unknown": error.unknown, "key": error.key, "message": str(error), "has_request_id": bool(error.request_id)}})
    print(json.dumps(outcomes))


main()
