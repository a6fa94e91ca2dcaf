//! The pages of `ChangeJobs`.

use crate::client::{CallError, Client};
use crate::net::proto::{ChangeJobsRequest, ChangeJobsResponse};

impl Client {
    /// Makes all calls of a request. `so_far` gets each response, which has the counts of those before. Gives the last one.
    pub(crate) async fn change_in_bulk(
        &self,
        mut request: ChangeJobsRequest,
        mut so_far: impl FnMut(&ChangeJobsResponse),
    ) -> Result<ChangeJobsResponse, CallError> {
        // With a token, each call can be repeated at another replica.
        if request.page_token.is_empty() && !request.dry_run {
            let dry = ChangeJobsRequest { dry_run: true, ..request.clone() };
            request.page_token = self.call(dry).await.typed(Some)?.answer.start_token;
        }
        loop {
            let mut page = self.call(request.clone()).await.typed(Some)?.answer;
            so_far(&page);
            request.page_token = std::mem::take(&mut page.next_page_token);
            if request.page_token.is_empty() {
                return Ok(page);
            }
        }
    }
}
