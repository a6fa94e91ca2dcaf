-- Sends a job if this transaction commits. Give options by name: SELECT {send}('mail', '{"to": 7}', priority => 1).
CREATE OR REPLACE FUNCTION {send}(
    task {text}, arguments {json} DEFAULT '{}', queue text DEFAULT 'default',
    delay interval DEFAULT NULL, due_time timestamptz DEFAULT NULL, ttl interval DEFAULT NULL, priority integer DEFAULT 0,
    key text DEFAULT NULL, replace boolean DEFAULT FALSE, group_name text DEFAULT NULL, headers {json} DEFAULT NULL,
    idempotency_key text DEFAULT NULL, max_delay interval DEFAULT NULL
) RETURNS void LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
    PERFORM {add_row}(
        'queue', queue, task, arguments::jsonb, delay, due_time, ttl, priority, key, replace, group_name, headers::jsonb,
        idempotency_key, max_delay);
END $$;

-- Publishes an event to a topic if this transaction commits.
CREATE OR REPLACE FUNCTION {publish}(
    topic {text}, arguments {json} DEFAULT '{}',
    delay interval DEFAULT NULL, due_time timestamptz DEFAULT NULL, ttl interval DEFAULT NULL, priority integer DEFAULT 0,
    key text DEFAULT NULL, replace boolean DEFAULT FALSE, group_name text DEFAULT NULL, headers {json} DEFAULT NULL,
    idempotency_key text DEFAULT NULL, max_delay interval DEFAULT NULL
) RETURNS void LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
    PERFORM {add_row}(
        'topic', topic, NULL, arguments::jsonb, delay, due_time, ttl, priority, key, replace, group_name, headers::jsonb,
        idempotency_key, max_delay);
END $$;

-- Sends a signal to the job with this task and key, if this transaction commits. Earlier sends to its queue come first.
CREATE OR REPLACE FUNCTION {signal}(task {text}, key text, name text, value {json} DEFAULT NULL, queue text DEFAULT 'default')
RETURNS void LANGUAGE plpgsql SET search_path FROM CURRENT AS $$
BEGIN
    PERFORM {add_call}('signal', queue, task, key, name, value::jsonb);
END $$;
