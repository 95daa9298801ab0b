"""The recipe of docs/selling/waiting-room.md. The shop does not use it, because a draw needs no waiting room."""

from collections import deque

from stockade import Stockade

PLACE_SECONDS = 30


class SizeQueue:
    """Admits the visitors who want one SKU, in order of arrival."""

    def __init__(self, sku: str) -> None:
        self.sku = sku
        self.waiting: deque[str] = deque()
        self.deadlines: dict[str, float] = {}  # Each admitted visitor has a place until this time.
        self.is_gone = False  # While it is true, show the waiting visitors that the size is gone.

    def join(self, visitor: str) -> None:
        """Call it once, when the visitor has chosen this size."""
        self.waiting.append(visitor)

    def admit(self, stockade: Stockade, now: float) -> list[str]:
        """Returns the visitors who can reserve now. Call it once per second."""
        admission = stockade.admission(self.sku)
        self.is_gone = not admission["more_later"]
        self.deadlines = {visitor: deadline for visitor, deadline in self.deadlines.items() if deadline > now}
        free_places = admission["admit"] - len(self.deadlines)
        admitted = [self.waiting.popleft() for _ in range(min(free_places, len(self.waiting)))]
        self.deadlines |= dict.fromkeys(admitted, now + PLACE_SECONDS)
        return admitted

    def has_place(self, visitor: str, now: float) -> bool:
        """Reports whether the visitor may reserve."""
        return self.deadlines.get(visitor, now) > now

    def free_place(self, visitor: str) -> None:
        """Call it when the visitor's reserve request has succeeded or failed, or when the visitor leaves."""
        self.deadlines.pop(visitor, None)
