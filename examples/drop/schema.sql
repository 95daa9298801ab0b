-- This table stands for the stock table that your shop already has.
CREATE TABLE stock (
  sku      text PRIMARY KEY,
  quantity bigint NOT NULL -- the units that your own checkout may sell
);

-- Add this table to your database. A handover is saved before it is sent, so that a retry has the same key and units.
CREATE TABLE handovers (
  key        uuid PRIMARY KEY DEFAULT gen_random_uuid(), -- the Idempotency-Key
  sku        text NOT NULL REFERENCES stock,
  drop_name  text,                                       -- NULL for take-back and settle
  units      bigint NOT NULL,                            -- positive to Stockade, negative from Stockade
  state      text NOT NULL DEFAULT 'pending' CHECK (state IN ('pending', 'rejected', 'done')),
  pending_at timestamptz NOT NULL DEFAULT now(),         -- when the handover last became pending
  UNIQUE (sku, drop_name)
);
