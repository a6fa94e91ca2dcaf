//! The relay's queries. A transaction is sent as one message, so a relay that freezes holds no lock. The exception is
//! [`Table::begin_advance`], whose locks the server frees after [`MAX_IDLE`].
//!
//! A *batch* is the rows of one request. Its random name is on the database's disk before the request is sent, and names the
//! request. So any relay can send any batch at any time, and the cluster executes it once. A batch is made only of rows that
//! wait for no row outside it, which keeps the order.

use std::collections::BTreeMap;
use std::str::FromStr;
use std::time::Duration;

use tokio_postgres::SimpleQueryRow;

use super::name::TableName;
use super::postgres::Database;
use crate::model::operation::work::limits::{MAX_ITEMS, MAX_PUSH};
use crate::model::text::hex;

/// How many targets are read and sent to at once. Each can have a request of 1 MiB.
pub(super) const PAGE: usize = 32;
/// How many batches are made from one reading. That reading walks over all deleted rows since the last vacuum.
pub(super) const BATCHES_AHEAD: usize = 10;
/// How long an open transaction can wait for this relay.
pub(super) const MAX_IDLE: Duration = Duration::from_secs(1);
/// Dead rows are counted up to this number.
const MAX_DEAD: usize = 10_000;
/// A row's `created_at` as a number, whatever the session's time zone and style of dates. `extract` is much slower.
const CREATED: &str = "(date_part('epoch', created_at) * 1000000)::bigint";

/// A row that waits for no row of another target.
#[derive(Debug)]
pub(super) struct Waiting {
    pub id: i64,
    /// In microseconds since 1970.
    pub created: i64,
    /// Of its item, in bytes.
    pub length: usize,
    pub request_id: String,
    pub batch: Option<String>,
}

/// The batch that a relay wants to send.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Claim {
    pub target: String,
    pub batch: String,
    /// The rows of a new batch. Empty if the batch exists.
    pub ids: Vec<i64>,
    /// When the newest of those was created. After a crash, PostgreSQL can give the ids of lost rows to later ones.
    pub newest: i64,
}

/// A row of a batch.
#[derive(Debug)]
pub(super) struct Row {
    pub id: i64,
    pub request_id: Option<String>,
    pub refusals: i32,
    /// None if it is longer than any request.
    pub item: Option<Vec<u8>>,
}

/// A row that leaves its batch, and stays in the table.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Kept {
    pub id: i64,
    /// Empty if it keeps its own.
    pub item: Vec<u8>,
    pub refusals: i32,
    pub is_dead: bool,
    pub error: String,
}

impl Kept {
    pub(super) fn of(row: &Row) -> Self {
        Self { id: row.id, refusals: row.refusals, ..Self::default() }
    }
}

/// What becomes of a batch after its request.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Change {
    /// It is stored. If it was refused before, the waiting rows with this `request_id` take over its count of refusals: the
    /// cluster can have forgotten those, and would then store a twin under an earlier name.
    Delete { refused: Option<(String, i32)> },
    /// It keeps its name, and its rows get this error.
    Note(String),
    /// Its rows wait again. Only for a batch that the cluster has not stored and never will.
    Dissolve(String),
    /// Only these rows are not done. Of several relays with this batch, the first one decides.
    Keep(Vec<Kept>),
    /// These rows can never be sent.
    SetDead(Vec<i64>, String),
}

/// Errors are for people.
pub(super) struct Table {
    pub database: Database,
    name: String,
}

impl Table {
    pub(super) fn new(database: Database, name: &TableName) -> Self {
        Self { database, name: name.quoted() }
    }

    /// Up to [`PAGE`] targets behind `after`, in the database's order, each with its first rows. `paused` ones get no rows.
    pub(super) async fn look(
        &mut self,
        after: &str,
        paused: &[&str],
    ) -> Result<Vec<(String, Vec<Waiting>)>, String> {
        let (table, obstacles, most) = (&self.name, self.obstacles(), MAX_ITEMS * BATCHES_AHEAD);
        let (targets, paused) = (self.targets(after), texts(paused.iter().copied()));
        // Ranges stand for `=`. With that, the planner can go by id, through the backlog of another queue.
        // One queue can get the events of several topics, so their groups keep their order across topics.
        let query = format!(
            "{obstacles}; {targets} SELECT x.place, x.target, w.id, w.length, w.request_id, w.batch, w.created
            FROM (SELECT * FROM targets WHERE target IS NOT NULL LIMIT {PAGE}) x LEFT JOIN LATERAL (
                SELECT id, length(item), request_id, batch, {CREATED} AS created FROM {table} r
                WHERE x.target <> ALL ({paused}) AND dead = FALSE AND target BETWEEN x.target AND x.target
                    AND (event_group IS NULL OR (
                        SELECT e.id FROM {table} e
                        WHERE e.event_group >= r.event_group AND (e.event_group, e.id) < (r.event_group, r.id)
                            AND e.target <> r.target AND e.dead IS NOT TRUE
                        ORDER BY e.event_group, e.id LIMIT 1) IS NULL)
                ORDER BY target, id LIMIT {most}) w ON TRUE"
        );
        let mut found = BTreeMap::<usize, (String, Vec<Waiting>)>::new();
        for row in self.database.run(&self.transaction(&query)).await? {
            if row.len() == 1 {
                // After a switchover, the same name or another host leads to the primary.
                self.database.disconnect();
                return Err(text(&row, 0).unwrap_or_default());
            }
            let (_, rows) = found
                .entry(number(&row, 0)?)
                .or_insert_with(|| (text(&row, 1).unwrap_or_default(), Vec::new()));
            if text(&row, 2).is_some() {
                let (id, length, created) = (number(&row, 2)?, number(&row, 3)?, number(&row, 6)?);
                let (request_id, batch) = (text(&row, 4).unwrap_or_default(), text(&row, 5));
                rows.push(Waiting { id, created, length, request_id, batch });
            }
        }
        found.values_mut().for_each(|(_, rows)| rows.sort_by_key(|row| row.id));
        Ok(found.into_values().collect())
    }

    /// Changes the batches that were sent and claims the next ones, in one commit. Gives the rows of each claim, by id. There
    /// are none if another relay was first. Both lists must be sorted by target, or two relays could deadlock.
    pub(super) async fn advance(
        &mut self,
        changes: &[(Claim, Change)],
        claims: &[Claim],
    ) -> Result<Vec<Vec<Row>>, String> {
        let sql = self.transaction(&self.writes(changes, claims));
        self.run_and_read(sql, claims).await
    }

    /// The first part of [`Self::advance`]. It leaves the transaction open.
    pub(super) async fn begin_advance(
        &mut self,
        changes: &[(Claim, Change)],
        claims: &[Claim],
    ) -> Result<(), String> {
        let (begin, writes, idle) =
            (self.begin(), self.writes(changes, claims), MAX_IDLE.as_millis());
        let sql =
            format!("{begin}; SET LOCAL idle_in_transaction_session_timeout = {idle}; {writes}");
        self.database.run(&sql).await.map(drop)
    }

    /// The rest of it.
    pub(super) async fn finish_advance(
        &mut self,
        claims: &[Claim],
    ) -> Result<Vec<Vec<Row>>, String> {
        self.run_and_read("COMMIT;".to_owned(), claims).await
    }

    /// Gives the rows that the claims have after `sql`.
    async fn run_and_read(
        &mut self,
        mut sql: String,
        claims: &[Claim],
    ) -> Result<Vec<Vec<Row>>, String> {
        if !claims.is_empty() {
            // After the commit: PostgreSQL would keep its locks until this relay has read the result.
            sql += &self.transaction(&format!(
                "SELECT batch, id, request_id, refusals, CASE WHEN length(item) <= {MAX_PUSH} THEN encode(item, 'hex') END
                FROM {} WHERE batch = ANY ({})",
                self.name,
                texts(claims.iter().map(|claim| claim.batch.as_str()))
            ));
        }
        let mut batches: Vec<Vec<Row>> = claims.iter().map(|_| Vec::new()).collect();
        for row in self.database.run(&sql).await? {
            let batch = text(&row, 0).unwrap_or_default();
            let Some(at) = claims.iter().position(|claim| claim.batch == batch) else { continue };
            let item = row.try_get(4).ok().flatten().and_then(bytes);
            let (id, request_id, refusals) = (number(&row, 1)?, text(&row, 2), number(&row, 3)?);
            batches[at].push(Row { id, request_id, refusals, item });
        }
        batches.iter_mut().for_each(|rows| rows.sort_by_key(|row| row.id));
        Ok(batches)
    }

    /// The age of the oldest row that waits, in seconds, and the number of dead rows, up to [`MAX_DEAD`].
    pub(super) async fn census(&mut self) -> Result<(f64, i64), String> {
        let query = format!(
            "{} SELECT greatest(extract(epoch FROM now() - min(created_at)), 0),
                (SELECT count(*) FROM (SELECT FROM {} WHERE dead = TRUE LIMIT {MAX_DEAD}) d) FROM targets",
            self.targets(""),
            self.name
        );
        let rows = self.database.run(&self.transaction(&query)).await?;
        let row = rows.first().ok_or("the database gave no result")?;
        Ok((number(row, 0)?, number(row, 1)?))
    }

    /// Gives a row of one text for each thing that keeps the relay from its work. An idle relay must not look ready then, and a
    /// table whose rows are hidden would look empty.
    fn obstacles(&self) -> String {
        let table = literal(&self.name);
        format!(
            "SELECT 'the database has become read-only' WHERE current_setting('transaction_read_only') = 'on'
            UNION ALL SELECT format('permission denied: the role %I needs SELECT, UPDATE and DELETE on %s', current_user, {table})
            WHERE NOT (has_any_column_privilege({table}, 'UPDATE') AND has_table_privilege({table}, 'DELETE'))
            UNION ALL SELECT format('row-level security can hide rows: exempt the role from restrictive policies, and CREATE POLICY relay ON %s TO %I USING (true)', {table}, current_user)
            WHERE row_security_active({table}) AND EXISTS (SELECT FROM unnest(ARRAY['r', 'w', 'd']) command WHERE NOT COALESCE((
                SELECT bool_or(polpermissive AND is_all) AND bool_and(polpermissive OR is_all)
                FROM pg_policy, unnest(polroles) grantee, COALESCE(pg_get_expr(polqual, polrelid) = 'true', NOT polpermissive) is_all
                WHERE polrelid = {table}::regclass AND polcmd::text IN ('*', command)
                    AND CASE grantee WHEN 0 THEN TRUE ELSE pg_has_role(grantee, 'USAGE') END), FALSE))"
        )
    }

    /// Defines `targets`, with the first row of each. DISTINCT would read the whole backlog of a full queue.
    fn targets(&self, after: &str) -> String {
        let first = |after: &str| {
            format!(
                "SELECT target, created_at FROM {} WHERE dead = FALSE AND target > {after}
                ORDER BY dead, target, id LIMIT 1",
                self.name
            )
        };
        format!(
            "WITH RECURSIVE targets AS (SELECT 1 AS place, n.* FROM ({}) n
                UNION ALL SELECT place + 1, n.* FROM targets p, LATERAL ({}) n)",
            first(&literal(after)),
            first("p.target")
        )
    }

    fn writes(&self, changes: &[(Claim, Change)], claims: &[Claim]) -> String {
        let writes = changes.iter().map(|(claim, change)| self.change(claim, change));
        let writes: Vec<_> = writes.chain(claims.iter().map(|claim| self.claim(claim))).collect();
        format!("SET LOCAL lock_timeout = '1s'; {}", writes.join(";"))
    }

    fn claim(&self, Claim { batch, ids, newest, .. }: &Claim) -> String {
        let (table, batch) = (&self.name, literal(batch));
        if ids.is_empty() {
            // The relay that made it may not have waited for the disk. This write's commit flushes all earlier ones.
            return format!("UPDATE {table} SET batch = batch WHERE batch = {batch}");
        }
        // All rows or none: the remaining ones could overtake those that another relay has.
        // No index but that of the ids can serve the condition. The others would lead to the whole backlog.
        format!(
            "WITH free AS (SELECT id FROM {table} WHERE id = ANY ({}) AND {CREATED} <= {newest}
                AND COALESCE(batch, '') = '' AND dead IS NOT TRUE FOR UPDATE SKIP LOCKED)
            UPDATE {table} SET batch = {batch}
            WHERE id = ANY (ARRAY(SELECT id FROM free)) AND (SELECT count(*) FROM free) = {}",
            numbers(ids),
            ids.len()
        )
    }

    fn change(&self, Claim { target, batch, .. }: &Claim, change: &Change) -> String {
        let (table, batch) = (&self.name, literal(batch));
        let update = |what: &str, error: &str| {
            format!("UPDATE {table} SET {what} error = {} WHERE batch = {batch}", literal(error))
        };
        let delete = format!("DELETE FROM {table} WHERE batch = {batch}");
        match change {
            Change::Delete { refused: None } => delete,
            Change::Delete { refused: Some((request_id, refusals)) } => format!(
                "{delete}; UPDATE {table} SET refusals = {refusals} WHERE dead = FALSE AND target = {}
                    AND request_id = {} AND refusals < {refusals} AND COALESCE(batch, '') = ''",
                literal(target),
                literal(request_id)
            ),
            Change::Note(error) => update("", error),
            Change::Dissolve(error) => update("batch = NULL, refusals = refusals + 1,", error),
            Change::Keep(rows) => {
                let keep = |Kept { id, item, refusals, is_dead, error }: &Kept| {
                    format!("({id}, decode('{}', 'hex'), {refusals}, {is_dead}, {})", hex(item), literal(error))
                };
                format!(
                    "UPDATE {table} r SET batch = NULL, item = COALESCE(NULLIF(k.item, ''), r.item), refusals = k.refusals,
                        dead = k.dead, error = k.error
                    FROM (VALUES {}) k (id, item, refusals, dead, error) WHERE r.id = k.id AND batch = {batch}; {delete}",
                    rows.iter().map(keep).collect::<Vec<_>>().join(",")
                )
            }
            Change::SetDead(ids, error) => {
                format!("{} AND id = ANY ({})", update("batch = NULL, dead = TRUE,", error), numbers(ids))
            }
        }
    }

    fn transaction(&self, statements: &str) -> String {
        format!("{}; {statements}; COMMIT;", self.begin())
    }

    /// Settings last only for the transaction, because a pooler gives the connection to others.
    fn begin(&self) -> String {
        let timeout = self.database.timeout.as_millis().min(i32::MAX as u128);
        // The statistics usually say that the table is empty. PostgreSQL would then read and sort a backlog for each batch.
        // A commit must wait for the disk. Otherwise a crash could undo a batch, or the sender's transaction, after the request.
        format!(
            "BEGIN ISOLATION LEVEL READ COMMITTED; SET LOCAL statement_timeout = {timeout};
            SET LOCAL enable_seqscan = off; SET LOCAL enable_sort = off; SET LOCAL jit = off;
            SET LOCAL synchronous_commit = on"
        )
    }
}

/// A text in SQL. A message with several statements cannot have parameters. This form means the same under all settings.
fn literal(text: &str) -> String {
    format!("E'{}'", text.replace('\\', "\\\\").replace('\'', "''").replace('\0', ""))
}

fn texts<'a>(all: impl Iterator<Item = &'a str>) -> String {
    format!("ARRAY[{}]::text[]", all.map(literal).collect::<Vec<_>>().join(","))
}

fn numbers(all: &[i64]) -> String {
    format!("'{{{}}}'::bigint[]", all.iter().map(i64::to_string).collect::<Vec<_>>().join(","))
}

/// From hexadecimal digits.
fn bytes(digits: &str) -> Option<Vec<u8>> {
    let byte = |at: usize| u8::from_str_radix(digits.get(at..at + 2)?, 16).ok();
    (0..digits.len()).step_by(2).map(byte).collect()
}

/// None if it is NULL or empty.
fn text(row: &SimpleQueryRow, column: usize) -> Option<String> {
    row.try_get(column).ok()?.filter(|text| !text.is_empty()).map(str::to_owned)
}

fn number<T: FromStr>(row: &SimpleQueryRow, column: usize) -> Result<T, String> {
    let read = row.try_get(column).ok().flatten().and_then(|text| text.parse().ok());
    read.ok_or_else(|| {
        "the table has other columns than those of `ftqueue outbox-schema`".to_owned()
    })
}
