"""The texts for the states and the reasons of a checkout."""

HEADINGS = {
    "waiting": "You are on the waitlist",
    "reserved": "Your cart is reserved",
    "paid": "Thank you for your order",
    "shipped": "Your order has shipped",
    "refunded": "Your order was refunded",
    "failed": "Your order was not placed, and you were not charged",
}

REASONS = {
    "left": "You left the checkout.",
    "card-declined": "Your card was declined. Try another card.",
    "capture-declined": "Your bank declined the payment.",
    "insufficient-stock": "Too few units are left.",
    "cart-changed": "Your cart was edited in another window, and you were not charged. Check it before you pay.",
    "expired": "The time to pay has run out, and you were not charged.",
    "sku-not-found": "An item is not in this sale.",
    "sku-paused": "Sales are paused. Try again later.",
    "buyer-limit-exceeded": "This order would exceed the limit per buyer, which includes your earlier orders.",
    "sale-not-open": "The sale has ended, or your turn has not come yet.",
    "reservation-expired": "Your reservation expired.",
    "reservation-canceled": "The shop has canceled your reservation.",
    "precondition-failed": "Your reservation no longer matches this cart.",
    "buyer-counted-elsewhere": "Your cart could not be moved to your account.",
    "offered": "It is your turn on the waitlist. Pay soon, or the next buyer gets your pair.",
    "waitlist-full": "The waitlist is full.",
    "waitlist-ended": "Your waitlist entry or its offer has ended.",
    "order-canceled": "The shop has canceled your order.",
}

OMISSIONS = {
    "waitlist": "We removed the socks from your cart, because the waitlist is only for shoes."
                " Once your shoes are reserved, you can edit the cart to add them.",
    "sold-out": "We removed the socks from your cart, because they are sold out.",
    "not-on-sale": "We removed the socks from your cart, because they are not on sale right now.",
    "over-limit": "We removed the socks from your cart, because you have reached their limit per buyer.",
}

# These reasons come from a shipment or a refund.
REASONS_FOR_STAFF = {
    "order-changed": "The parcel differs from the cart, because staff canceled, exchanged or shipped units.",
    "already-shipped": "Stockade has already recorded the shipment of this order. Do not send another parcel.",
    "shipped-before-refund": "The payment was not refunded, because Stockade has recorded a shipment of this order."
                             " Any unshipped units were canceled. Accept the return when it arrives.",
    "lines-exceed-reservation": "Nothing was shipped, because the order has just changed in Stockade. Ship it again.",
    "reservation-backordered": "Nothing was shipped, because some units are backordered. Ship when they have arrived.",
    "reservation-not-found": "Nothing was shipped, because Stockade no longer has this order."
                             " After a restore, store the new order IDs, and ship it again. Otherwise, refund it.",
    "reservation-not-confirmed": "Nothing was shipped, because Stockade has lost this sale in a restore."
                                 " Store the new order IDs, and ship it again. If it has no new ID, refund it.",
    "return-not-recorded": "Stockade did not record the return, because it no longer has this sale. Check the stock.",
}
