-- Direct messages, topics, repeated releases and retention. No row changes.

-- A direct message has no channel. Its idempotency key belongs to its sender and the name that it was sent to.
CREATE UNIQUE INDEX direct_messages_by_key
  ON messages (workspace_id, json_extract(data, '$.to'), coalesce(sender_id, 'name:' || json_extract(data, '$.from')),
    idempotency_key)
  WHERE idempotency_key IS NOT NULL AND channel_id IS NULL;

ALTER TABLE channels ADD COLUMN topic TEXT;
CREATE INDEX agents_by_released_name ON agents (workspace_id, name, released_at) WHERE released_at IS NOT NULL;
CREATE INDEX messages_by_age ON messages (created_at, id);
