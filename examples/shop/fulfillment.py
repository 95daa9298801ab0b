"""Extends the checkout with the steps after the sale:

    paid → packing → shipping → shipped → refunding → repaying → refunded
    paid → revoking → repaying → refunded

Staff can cancel, exchange or ship units in Stockade, so the parcel comes from Stockade and not from the cart.
"""

import json
from sqlite3 import Row

from checkout import Changes, Checkouts, new_key
from stockade import LateReturn, Line, Reservation, StockadeError

# The return window has ended, or a restore has lost the sale. The buyer is still owed the refund.
SALE_UNKNOWN = ("return-period-over", "reservation-not-found", "reservation-not-confirmed")


def has_units(order: Reservation | LateReturn) -> bool:
    return any(line["quantity"] for line in order["lines"])


def left_to_ship(order: Reservation) -> list[Line]:
    # The field is absent if a restore has lost the confirmation. Stockade then rejects the shipment.
    return [{"sku": line["sku"], "quantity": line["quantity"]} for line in order.get("unshipped", order["lines"])]


class FulfillmentCheckouts(Checkouts):
    def ship(self, checkout_id: str) -> Row:
        return self.begin(checkout_id, "paid", "packing")

    def cancel(self, checkout_id: str) -> Row:
        """Refunds an order that has not shipped."""
        return self.begin(checkout_id, "paid", "revoking")

    def refund(self, checkout_id: str) -> Row:
        """Refunds an order that the buyer has sent back."""
        return self.begin(checkout_id, "shipped", "refunding")

    def begin(self, checkout_id: str, required_state: str, first_step: str) -> Row:
        row = self.get(checkout_id)
        if row["state"] == required_state:
            self.save(row, {"state": first_step, "reason": None})
        return self.advance(checkout_id)

    def take_step(self, row: Row) -> Changes | None:
        match row["state"]:
            case "shipping" if parcel := self.parcel(row):
                # With lines, Stockade rejects the shipment if it no longer commits one of these units.
                self.stockade.ship(row["reservation_id"], lines=parcel, key=row["request_key"])
                return {"state": "shipped"}
            case "packing" | "shipping":
                return self.pack(row)
            case "revoking":
                order = self.stockade.return_(row["reservation_id"], from_="unshipped", key=row["id"] + "-unshipped")
                if has_units(order):
                    return {"state": "shipped", "reason": "shipped-before-refund", "request_key": new_key()}
                return {"state": "repaying"}
            case "refunding":
                if not self.return_shipped_units(row):  # Staff have canceled a shipment.
                    self.stockade.return_(row["reservation_id"], from_="unshipped", key=row["id"] + "-refund-rest")
                return {"state": "repaying"}
            case "repaying":
                self.payments.refund(row["payment_id"])
                return {"state": "refunded"}
            case _:
                return super().take_step(row)

    def return_shipped_units(self, row: Row) -> bool:
        """Returns the shipped units, and reports whether they were all units of the order."""
        try:
            order = self.stockade.return_(row["reservation_id"], from_="shipped", key=row["id"] + "-refund")
        except StockadeError as error:
            if error.code == "lines-exceed-reservation":  # The order has no shipment.
                return False
            raise
        return not has_units(order)

    def pack(self, row: Row) -> Changes:
        """Saves the parcel under a new key, so that every retry of the shipment has the same lines."""
        order = self.stockade.get_reservation(row["reservation_id"])
        if not has_units(order):
            return {"state": "repaying", "reason": "order-canceled"}
        if order.get("backordered"):
            return {"state": "paid", "reason": "reservation-backordered"}
        parcel, key = left_to_ship(order), new_key()
        if not parcel:
            return {"state": "shipped", "reason": "already-shipped", "request_key": key}
        self.db.query("INSERT INTO parcels VALUES (?, ?)", key, json.dumps(parcel))
        cart = json.loads(row["lines"])
        is_as_ordered = len(parcel) == len(cart) and all(line in cart for line in parcel)
        return {"state": "shipping", "request_key": key, "reason": None if is_as_ordered else "order-changed"}

    def parcel(self, row: Row) -> list[Line]:
        """Returns the units that the warehouse must send once the checkout is in the state shipped."""
        found = self.db.query("SELECT lines FROM parcels WHERE request_key = ?", row["request_key"])
        return json.loads(found[0]["lines"]) if found else []

    def after_error(self, row: Row, error: StockadeError) -> Changes | None:
        is_rejected = error.kind == "rejected" or error.code == "lines-exceed-reservation"
        match row["state"]:
            case "packing" | "shipping" if is_rejected:
                return {"state": "paid", "reason": error.code}
            case "revoking" | "refunding" if error.code in SALE_UNKNOWN:
                return {"state": "repaying", "reason": "return-not-recorded"}
            case _:
                return super().after_error(row, error)
