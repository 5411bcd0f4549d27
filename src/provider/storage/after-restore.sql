-- Run this on a restored database, after its migrations and before it is served. On Node.js, plane3 does that by itself.
--
-- A restored database gives old numbers to new messages. A relay broker keeps its own cursor for each agent id, and would
-- acknowledge those messages without showing them. So its agents get new ids, for which it has no cursors.
PRAGMA defer_foreign_keys = ON;

-- An agent whose node was removed counts too, because any inventory can adopt it.
CREATE TABLE restored_ids (old_id TEXT PRIMARY KEY, new_id TEXT NOT NULL);
INSERT INTO restored_ids
  SELECT id, 'agent_restored_' || lower(hex(randomblob(12))) FROM agents
  WHERE released_at IS NULL AND (location_node_id IS NULL AND origin_node_id IS NOT NULL
    OR location_node_id IN (SELECT n.id FROM nodes n JOIN node_providers p ON p.node_id = n.id
      WHERE n.version GLOB 'relay-broker/*' AND p.capabilities GLOB '*"relay:delivery-cursor-v1"*'));

INSERT INTO workspace_events (id, workspace_id, type, subject, detail, created_at)
  SELECT 'ev_' || lower(hex(randomblob(12))), workspace_id, 'agent.restored', new_id, json_object('old_id', old_id), unixepoch()
  FROM restored_ids JOIN agents ON id = old_id;

-- Without this index, the check of the foreign key would read all deliveries for each agent.
CREATE INDEX restored_deliveries ON deliveries (agent_id);

UPDATE agents SET id = new_id, status = 'offline', last_seen_at = NULL, stuck_seq = NULL FROM restored_ids WHERE id = old_id;
UPDATE agent_node_bindings SET agent_id = new_id FROM restored_ids WHERE agent_id = old_id;
UPDATE channel_members SET agent_id = new_id FROM restored_ids WHERE agent_id = old_id;
UPDATE action_invocations SET agent_id = new_id FROM restored_ids WHERE agent_id = old_id;
UPDATE messages SET sender_id = new_id FROM restored_ids WHERE sender_id = old_id AND idempotency_key IS NOT NULL;
-- What was sent to the old id is queued again. Otherwise a late acknowledgement, which has only the agent's name, could cover it.
UPDATE deliveries SET agent_id = new_id, status = iif(status = 'delivered', 'queued', status)
  FROM restored_ids WHERE agent_id = old_id;

DROP INDEX restored_deliveries;
DROP TABLE restored_ids;

-- The connections of the backup's time have ended. On Cloudflare, nothing else would record that for a node that stays down.
UPDATE node_providers SET status = 'offline', handlers_live = 0, load = NULL, active_agents = 0 WHERE status <> 'offline';
UPDATE nodes SET status = 'offline', handlers_live = 0, load = NULL, active_agents = 0 WHERE status <> 'offline';
UPDATE agents SET status = 'offline' WHERE location_node_id IS NOT NULL AND released_at IS NULL AND status <> 'offline';
