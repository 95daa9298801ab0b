"""Extends the checkout with the steps after the sale: paid → shipping → shipped → refunding → refunded."""

from sqlite3 import Row

from checkout import Changes, Checkouts


class FulfillmentCheckouts(Checkouts):
    def ship(self, checkout_id: str) -> Row:
        row = self.get(checkout_id)
        if row["state"] == "paid":
            self.save(row, {"state": "shipping"})
        return self.advance(checkout_id)

    def refund(self, checkout_id: str) -> Row:
        row = self.get(checkout_id)
        if row["state"] == "shipped":
            self.save(row, {"state": "refunding"})
        return self.advance(checkout_id)

    def take_step(self, row: Row) -> Changes | None:
        match row["state"]:
            case "shipping":
                self.stockade.ship(row["reservation_id"], key=row["id"] + "-shipment")
                return {"state": "shipped"}
            case "refunding":
                self.stockade.return_(row["reservation_id"], from_="shipped", key=row["id"] + "-refund")
                self.payments.refund(row["payment_id"])
                return {"state": "refunded"}
            case _:
                return super().take_step(row)
