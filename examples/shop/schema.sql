CREATE TABLE IF NOT EXISTS checkouts (
  id             TEXT PRIMARY KEY,
  order_id       TEXT NOT NULL,
  buyer_id       TEXT NOT NULL,
  lines          TEXT NOT NULL,               -- as JSON
  amount         INTEGER NOT NULL,            -- in cents
  state          TEXT NOT NULL,
  expires_at     REAL NOT NULL,               -- in Unix time
  request_key    TEXT NOT NULL,               -- of the last reserve, change or ship request
  version        INTEGER NOT NULL DEFAULT 1,  -- of this row
  revision       INTEGER NOT NULL DEFAULT 1,  -- of the reservation, as priced
  reservation_id TEXT,
  new_cart       TEXT,                        -- an edit in progress, as JSON
  card           TEXT,
  payment_key    TEXT,
  payment_id     TEXT,
  reason         TEXT,
  updated_at     TEXT NOT NULL DEFAULT CURRENT_TIMESTAMP
);
CREATE UNIQUE INDEX IF NOT EXISTS one_live_checkout ON checkouts (order_id) WHERE state != 'failed';
CREATE INDEX IF NOT EXISTS by_buyer ON checkouts (buyer_id);
CREATE INDEX IF NOT EXISTS by_expiry ON checkouts (expires_at) WHERE state = 'reserved';
CREATE INDEX IF NOT EXISTS unfinished ON checkouts (id) WHERE state LIKE '%ing';

-- Only fulfillment.py uses this table.
CREATE TABLE IF NOT EXISTS parcels (
  request_key TEXT PRIMARY KEY,  -- of the ship request, which the checkout refers to
  lines       TEXT NOT NULL      -- as JSON
);

-- Only omissions.py uses this table.
CREATE TABLE IF NOT EXISTS omissions (
  checkout_id TEXT PRIMARY KEY,
  reason      TEXT NOT NULL
);
