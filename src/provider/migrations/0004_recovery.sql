-- Profiles of agents, stuck cursors, and retention that costs what it removes. No value changes.

-- JSON: `persona`, `skills` and `capabilities`.
ALTER TABLE agents ADD COLUMN profile TEXT NOT NULL DEFAULT '{}';

-- The delivery that was last found unacknowledged for too long. It counts while it is the one after the cursor.
ALTER TABLE agents ADD COLUMN stuck_seq INTEGER;
ALTER TABLE agents ADD COLUMN stuck_since INTEGER;

-- Retention marks an old message that it has to keep, and passes it over until one of its deliveries ends.
ALTER TABLE messages ADD COLUMN held INTEGER NOT NULL DEFAULT 0;
DROP INDEX messages_by_age;
CREATE INDEX messages_by_age ON messages (created_at) WHERE held = 0;

CREATE INDEX workspace_events_by_age ON workspace_events (created_at);
CREATE INDEX action_invocations_by_end ON action_invocations (completed_at) WHERE completed_at IS NOT NULL;
