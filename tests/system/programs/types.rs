//! The types of the calls for integers, and the traits that programs rely on. The test is that it compiles.

use std::collections::BTreeMap;
use std::error::Error;
use std::fmt::{Debug, Display};
use std::hash::Hash;
use std::net::{SocketAddr, SocketAddrV4};
use std::process::ExitCode;
use std::time::Duration;

use ftqueue::{
    Answered, CallError, Client, ClientOptions, Endpoint, InvalidEndpoint, Named, Outcome, QueueId,
    RequestName,
};

fn traits(_: Answered) {
    fn shared<T: Clone + Debug + Send + Sync + Unpin + 'static>() {}
    fn compared<T: Eq>() {}
    fn copied<T: Copy>() {}
    fn hashed<T: Hash>() {}
    fn error<T: Error>() {}
    fn address<T: Display + From<SocketAddr> + From<SocketAddrV4>>() {}
    shared::<(Answered<()>, CallError, Client, ClientOptions)>();
    shared::<(Endpoint, InvalidEndpoint, Outcome, RequestName)>();
    compared::<(Answered<()>, Endpoint, InvalidEndpoint, Outcome, RequestName)>();
    copied::<(Answered<()>, Outcome)>();
    hashed::<RequestName>();
    error::<CallError>();
    error::<InvalidEndpoint>();
    address::<Endpoint>();
}

fn command() -> ExitCode {
    ftqueue::cli::run()
}

fn connect() -> Result<Client, InvalidEndpoint> {
    let endpoint: Endpoint = "localhost:1".parse()?;
    let _: &str = endpoint.as_str();
    let timeout: Duration = ClientOptions::DEFAULT_TIMEOUT.min(ClientOptions::LONGEST_TIMEOUT);
    Ok(Client::new([endpoint], ClientOptions::default().timeout(timeout).name("me", 1_u64)))
}

fn spawnable(client: Client) -> impl Future + Send + 'static {
    calls(client)
}

async fn calls(client: Client) -> Result<(), CallError> {
    let queue: QueueId = Answered { answer: 1_i64, sequence: 1_u64, duplicate: false }.answer;
    let _: Answered<i64> = client.create(7_i64).await?;
    let _: Answered<Option<i64>> = client.id(7_i64).await?;
    let _: Answered<()> = client.push(queue, 1_i64).await?;
    let _: Answered<Option<i64>> = client.top(queue).await?;
    let _: Answered<Option<i64>> = client.pop(queue).await?;
    let _: Answered<u64> = client.size(queue).await?;
    let _: Answered<()> = client.destroy(queue).await?;

    let me: Box<str> = client.name();
    let name = RequestName { client: me, number: 1_u64 };
    let _: (bool, usize) = (name.is_valid(), RequestName::MAX_CLIENT_BYTES);
    let named = || -> Named<'_> { client.named(name.clone()) };
    let _printable: &dyn Debug = &named();
    let _: Answered<i64> = named().create(7_i64).await?;
    let _: Answered<()> = named().push(queue, 1_i64).await?;
    let _: Answered<Option<i64>> = named().pop(queue).await?;
    let _: Answered<()> = named().destroy(queue).await?;
    Ok(())
}

fn failed(error: &CallError) -> u64 {
    let _: [&'static str; 2] = [error.code(), error.outcome().name()];
    let _: [&str; 2] = [error.reason(), error.message()];
    let _: (&Endpoint, Option<&RequestName>) = (error.endpoint(), error.request());
    let _: &BTreeMap<String, String> = error.metadata();
    match error.outcome() {
        Outcome::Executed { sequence } => sequence,
        Outcome::NotExecuted | Outcome::Unknown => 0,
    }
}
