//! Where the three nodes run: on loopback, or in three network namespaces with an emulated line between them.
//!
//! Clients reach each node directly, without delay.

mod line;
mod packet;

use std::ffi::OsStr;
use std::fs::File;
use std::net::Ipv4Addr;
use std::os::fd::AsFd;
use std::process::Command;
use std::time::Duration;
use std::{fmt, io, thread};

use clap::ValueEnum;
use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use self::line::{Line, Shape};
use crate::error::Result;
use crate::isolation;
use crate::process::output;

pub(crate) const NODES: usize = 3;
/// The node that [`Network::Far`] moves away.
pub(crate) const FAR: usize = NODES - 1;

#[derive(Clone, Copy, PartialEq, ValueEnum)]
pub(crate) enum Network {
    Loopback,
    /// 1 ms one way
    Zones,
    /// 1 ms, but 20 ms to and from node 2
    Far,
    /// 1 ms, and 1 % loss
    Lossy,
    /// 1 ms, and each node sends at most 100 Mbit/s
    #[value(name = "100mbit")]
    Mbit100,
    /// 1 ms, and each node sends at most 10 Mbit/s
    #[value(name = "10mbit")]
    Mbit10,
}

impl Network {
    pub(crate) fn address(self, node: usize) -> Ipv4Addr {
        match self {
            Self::Loopback => Ipv4Addr::LOCALHOST,
            _ => Ipv4Addr::new(10, 98, 0, node as u8 + 1),
        }
    }

    /// A command that runs where the node is.
    pub(crate) fn command(self, node: usize, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new(&program);
        if self != Self::Loopback {
            command = Command::new("nsenter");
            command.arg(format!("--net={}", namespace(node))).arg(program);
        }
        for (name, _) in isolation::ALLOCATOR {
            command.env_remove(name);
        }
        command
    }

    fn shape(self) -> Shape {
        let distant = Shape { delay: Duration::from_millis(1), ..Shape::default() };
        match self {
            Self::Loopback => Shape::default(),
            Self::Zones => distant,
            Self::Far => Shape { far_delay: Some(Duration::from_millis(20)), ..distant },
            Self::Lossy => Shape { loss: 0.01, ..distant },
            Self::Mbit100 => Shape { bits_a_second: Some(100e6), ..distant },
            Self::Mbit10 => Shape { bits_a_second: Some(10e6), ..distant },
        }
    }
}

impl fmt::Display for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Loopback => "loopback",
            Self::Zones => "1 ms",
            Self::Far => "1 ms, 20 ms to node 2",
            Self::Lossy => "1 ms, 1 % loss",
            Self::Mbit100 => "100 Mbit/s",
            Self::Mbit10 => "10 Mbit/s",
        })
    }
}

/// The three namespaces. They last until the program ends.
pub(crate) struct Zones {
    pub(crate) line: Line,
}

impl Zones {
    pub(crate) fn create() -> Result<Self> {
        // `ip` keeps the names of namespaces under /run. This mount is private, so runs cannot collide.
        output(Command::new("mount").args(["-t", "tmpfs", "zones", "/run"]))?;
        ip("link set lo up")?;
        let mut devices = Vec::new();
        for node in 0..NODES {
            ip(&format!("netns add z{node}"))?;
            devices.push(in_zone(node, || {
                tun_rs::DeviceBuilder::new().name("zone").offload(true).build_sync()
            })?);
            let (own, clients) = (Network::Zones.address(node), format!("10.98.1.{}", node + 1));
            let steps = format!(
                "-n z{node} link set lo up
                 -n z{node} link set zone mtu 1500 txqueuelen 10000 up
                 -n z{node} address add {own}/32 dev zone
                 -n z{node} route add 10.98.0.0/24 dev zone congctl cubic
                 link add node{node} type veth peer name clients netns z{node}
                 link set node{node} up
                 -n z{node} link set clients up
                 address add {clients}/32 dev node{node}
                 route add {own} dev node{node} src {clients}
                 -n z{node} route add {clients} dev clients src {own}"
            );
            steps.lines().try_for_each(ip)?;
        }
        Ok(Self { line: Line::start(devices)? })
    }

    /// Gives the line the delay, loss and rate of a network. `Loopback` has none of them.
    pub(crate) fn emulate(&self, network: Network) {
        self.line.set(network.shape());
    }
}

fn ip(arguments: &str) -> Result {
    output(Command::new("ip").args(arguments.split_whitespace())).map(drop)
}

fn namespace(node: usize) -> String {
    format!("/run/netns/z{node}")
}

/// Opens a socket or device in a node's namespace, where it then stays.
pub(crate) fn in_zone<T: Send>(
    node: usize,
    open: impl FnOnce() -> io::Result<T> + Send,
) -> io::Result<T> {
    let inside = || {
        let namespace = File::open(namespace(node))?;
        move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))?;
        open()
    };
    thread::scope(|scope| scope.spawn(inside).join().expect("opening does not panic"))
}
