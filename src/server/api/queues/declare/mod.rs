//! The call `Declare`. The called replica compares an app's code with its own state, and orders what differs.
//!
//! It keeps nothing between calls. What all workers must agree on is in the app's notes, and the rest in a worker's token. So any
//! replica can take the next call, and that call corrects what a race or a crash has left.
//!
//! ```text
//! worker, deploy, drift   a worker's call, a deploy step, a dry run
//! store, undo             make a queue as declared, and remove what other releases have left in it
//! tasks, renames, advice  failure handlers and max attempts; warnings
//! releases, names         who owns a queue, and which old subscriptions stay; who can use a name
//! neighbours              what other apps have declared
//! notes, marks, values    what is stored: an app's notes, and which settings of a queue are declared
//! app, cluster, report    the request, the operations, the response
//! ```

mod advice;
mod app;
mod cluster;
mod deploy;
mod drift;
mod marks;
mod names;
mod neighbours;
mod notes;
mod releases;
mod renames;
mod report;
mod store;
mod tasks;
mod undo;
mod values;
mod worker;

use tonic::Status;

use self::app::App;
use self::cluster::Cluster;
use self::report::Report;
use super::QueuesService;
use super::memory::Reservation;
use crate::net::proto::declare_request::Mode;
use crate::net::proto::{DeclareRequest, DeclareResponse};
use crate::server::api::executor::Call;

impl QueuesService {
    pub(super) async fn declare_app(
        &self,
        mut call: Call,
        mut request: DeclareRequest,
        implies_scopes: bool,
        reservation: &mut Reservation<'_>,
    ) -> Result<DeclareResponse, Status> {
        call.method = Some("Declare");
        let (mode, renewal) = (request.mode(), std::mem::take(&mut request.renewal));
        let app = App::new(request, &call.viewer(), implies_scopes)?;
        // It reads pages of notes. This also bounds how many of a caller's calls do so at once.
        call.timeout = reservation.for_items(1).await?;
        let cluster = Cluster::new(self, call);
        // A release that cannot start must not undo the one that runs.
        app.needed_by(mode).try_for_each(|work| cluster.require(work))?;
        cluster.catch_up().await?;
        let mut report = Report::new(&renewal, &app.release);
        match mode {
            Mode::Store | Mode::Prune => {
                deploy::store_all(&cluster, &app, mode == Mode::Prune, &mut report).await?;
            }
            Mode::Check => drift::compare(&cluster, &app, &mut report).await?,
            Mode::Work => worker::renew(&cluster, &app, &mut report).await?,
            Mode::Watch => tasks::watch(&cluster, &app, &mut report).await?,
            Mode::Leave | Mode::Unspecified => worker::leave(&cluster, &app).await?,
        }
        Ok(report.finish(cluster.sequence()))
    }
}
