-- The tables of schema.sql for MySQL and MariaDB.
--
-- The default collation ignores case and accents, so it would confuse SKUs, buyers and orders that Stockade keeps apart.
-- The carts are text instead of JSON, because MySQL reformats JSON, and the checkout compares their text.
CREATE TABLE IF NOT EXISTS checkouts (
  id             VARCHAR(32) PRIMARY KEY,
  order_id       VARCHAR(255) NOT NULL,
  buyer_id       VARCHAR(128) NOT NULL,
  `lines`        MEDIUMTEXT NOT NULL,     -- as JSON
  amount         BIGINT NOT NULL,         -- in cents
  state          VARCHAR(32) NOT NULL,
  expires_at     DOUBLE NOT NULL,         -- in Unix time
  request_key    VARCHAR(128) NOT NULL,   -- of the last reserve, change or ship request
  version        INT NOT NULL DEFAULT 1,  -- of this row
  revision       INT NOT NULL DEFAULT 1,  -- of the reservation, as priced
  reservation_id VARCHAR(128),
  new_cart       MEDIUMTEXT,              -- an edit in progress, as JSON
  card           VARCHAR(255),
  payment_key    VARCHAR(128),
  payment_id     VARCHAR(255),
  reason         VARCHAR(255),
  updated_at     DATETIME NOT NULL DEFAULT CURRENT_TIMESTAMP,

  -- MySQL has no partial indexes. A unique key allows any number of NULLs, so an order can have many failed checkouts,
  -- but a double click cannot create a second live one.
  live_order_id  VARCHAR(255) AS (IF(state = 'failed', NULL, order_id)) STORED,
  is_unfinished  BOOLEAN AS (state LIKE '%ing') STORED,

  UNIQUE KEY one_live_checkout (live_order_id),
  KEY by_order (order_id),
  KEY by_buyer (buyer_id),
  KEY by_expiry (state, expires_at),
  KEY unfinished (is_unfinished)
) ENGINE = InnoDB CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- Only fulfillment.py uses this table.
CREATE TABLE IF NOT EXISTS parcels (
  request_key VARCHAR(128) PRIMARY KEY,  -- of the ship request, which the checkout refers to
  `lines`     MEDIUMTEXT NOT NULL        -- as JSON
) ENGINE = InnoDB CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- Only omissions.py uses this table.
CREATE TABLE IF NOT EXISTS omissions (
  checkout_id VARCHAR(32) PRIMARY KEY,
  reason      VARCHAR(32) NOT NULL
) ENGINE = InnoDB CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;
