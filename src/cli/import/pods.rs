//! Reaches the containers of SQL Server through `kubectl exec`. Each script there ends with its
//! input, so nothing outlives the command, even if that is killed.

use crate::{
    resources::CONTAINER,
    sql::{Dial, Stream},
};
use futures::future::BoxFuture;
use parking_lot::Mutex;
use std::{
    ffi::OsString,
    io::{self, Read, Write},
    process::{Child, Command, Stdio},
    sync::Arc,
    thread,
    time::{Duration, Instant},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    runtime::Handle,
};

/// Bytes that are passed on at a time.
pub(super) const CHUNK_BYTES: usize = 256 << 10;

/// Time for kubectl to end by itself.
const KUBECTL_EXIT_TIMEOUT: Duration = Duration::from_secs(2);

/// Connects input and output to a port. Microsoft's images have bash, and small ones have nc.
const TUNNEL: &str = r#"command -v bash > /dev/null || exec nc 127.0.0.1 "$0"
exec bash -c 'exec 3<> "/dev/tcp/127.0.0.1/$0" || exit
cat <&0 >&3 & cat <&3 & wait -n
kill $(jobs -p) 2> /dev/null; exit 0' "$0""#;

/// See [`PodAccess::receive`].
const RECEIVE: &str = r#"trap 'rm -rf "$0"; rmdir "${0%/*}" 2> /dev/null; exit 0' EXIT
trap exit HUP INT PIPE TERM
rm -rf "${0%/*}"
umask 077
mkdir -p "$0" || exit
number=0
for size in "$@"; do
    number=$((number + 1))
    head -c "$size" > "$0/$number.bak" && wc -c < "$0/$number.bak" || exit
done
read -r end"#;

/// The way into the pods. It dials them by their names.
pub trait PodAccess: Dial {
    /// Removes the parent of a folder, and stores what is written to the stream in that folder, as
    /// `1.bak` and so on. It answers each file with a line that has its size. One more line, or the
    /// end of the stream, removes them.
    fn receive(&self, pod: &str, folder: &str, sizes: &[u64]) -> io::Result<Stream>;
}

pub struct KubectlExec {
    program: OsString,
    options: Vec<OsString>,
    /// Every kubectl that was started.
    children: Mutex<Vec<Arc<Mutex<Child>>>>,
}

impl KubectlExec {
    pub fn new(kubectl: &Command) -> Self {
        Self {
            program: kubectl.get_program().into(),
            options: kubectl.get_args().map(Into::into).collect(),
            children: Mutex::default(),
        }
    }

    /// Ends every kubectl that still runs.
    pub fn close(&self) {
        let deadline = Instant::now() + KUBECTL_EXIT_TIMEOUT;
        self.children.lock().iter().for_each(|child| end(child, deadline));
    }

    /// Input and output of a script. What it and kubectl complain of goes to the terminal.
    fn shell(&self, pod: &str, script: &str, arguments: &[String]) -> io::Result<Stream> {
        let mut child = Command::new(&self.program)
            .args(&self.options)
            .args(["exec", "--stdin", pod, "--container", CONTAINER, "--", "sh", "-c", script])
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .map_err(|error| io::Error::other(format!("cannot start kubectl: {error}")))?;
        let pipes = child.stdin.take().zip(child.stdout.take());
        let (mut input, mut output) = pipes.ok_or(io::ErrorKind::BrokenPipe)?;
        let child = Arc::new(Mutex::new(child));
        self.children.lock().push(child.clone());
        let (near_input, mut far_input) = tokio::io::duplex(CHUNK_BYTES);
        let (near_output, mut far_output) = tokio::io::duplex(CHUNK_BYTES);
        let runtime = Handle::current();
        thread::spawn(move || {
            let mut buffer = Vec::with_capacity(CHUNK_BYTES);
            while let Ok(1..) = runtime.block_on(far_input.read_buf(&mut buffer))
                && input.write_all(&buffer).is_ok()
            {
                buffer.clear();
            }
            drop(input);
            end(&child, Instant::now() + KUBECTL_EXIT_TIMEOUT);
        });
        let runtime = Handle::current();
        thread::spawn(move || {
            let mut buffer = vec![0; CHUNK_BYTES];
            while let Ok(length @ 1..) = output.read(&mut buffer) {
                // If nobody reads any more, the script still has to come to its end.
                let _ = runtime.block_on(far_output.write_all(buffer.split_at(length).0));
            }
        });
        Ok(Box::new(tokio::io::join(near_output, near_input)))
    }
}

/// After a minute without input, kubectl cannot pass on the end of its input, and stays for another
/// minute (kubernetes/kubernetes pull request 123679). The pod notices its death at once.
fn end(child: &Mutex<Child>, deadline: Instant) {
    while Instant::now() < deadline && matches!(child.lock().try_wait(), Ok(None)) {
        thread::sleep(Duration::from_millis(10));
    }
    let mut child = child.lock();
    let _ = child.kill().and_then(|()| child.wait());
}

impl Dial for KubectlExec {
    fn dial<'a>(&'a self, pod: &'a str, port: u16) -> BoxFuture<'a, io::Result<Stream>> {
        Box::pin(async move { self.shell(pod, TUNNEL, &[port.to_string()]) })
    }
}

impl PodAccess for KubectlExec {
    fn receive(&self, pod: &str, folder: &str, sizes: &[u64]) -> io::Result<Stream> {
        let arguments = [folder.into()].into_iter().chain(sizes.iter().map(u64::to_string));
        self.shell(pod, RECEIVE, &Vec::from_iter(arguments))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use tokio::{
        net::TcpListener,
        time::{sleep, timeout},
    };

    /// Runs what follows `--` on this machine.
    fn here() -> KubectlExec {
        KubectlExec::new(Command::new("sh").args(["-c", "shift 5; exec \"$@\""]))
    }

    #[tokio::test]
    async fn files_stay_only_as_long_as_their_stream() {
        let volume = tempfile::tempdir().unwrap();
        let uploads = volume.path().join("uploads");
        fs::create_dir_all(uploads.join("old")).unwrap();
        let folder = uploads.join("new");
        let bytes: Vec<u8> = (0..=255).cycle().take(1_000_000).collect();
        let mut stream = here().receive("pod", folder.to_str().unwrap(), &[1_000_000, 9]).unwrap();
        stream.write_all(&bytes).await.unwrap();
        let mut answer = [0; 8];
        stream.read_exact(&mut answer).await.unwrap();
        assert_eq!(&answer, b"1000000\n");
        assert!(fs::read(folder.join("1.bak")).unwrap() == bytes);
        stream.write_all(b"half").await.unwrap();
        drop(stream);
        let gone = async {
            while uploads.exists() {
                sleep(Duration::from_millis(10)).await;
            }
        };
        timeout(Duration::from_secs(30), gone).await.unwrap();
    }

    #[tokio::test]
    async fn a_kubectl_that_ignores_the_end_of_its_input_is_ended() {
        for is_closed in [false, true] {
            let deaf = KubectlExec::new(Command::new("sh").args(["-c", "echo $$; exec sleep 600"]));
            let mut stream = deaf.dial("pod", 1).await.unwrap();
            stream.read_u8().await.unwrap();
            let child = deaf.children.lock()[0].clone();
            if is_closed {
                deaf.close()
            } else {
                drop(stream)
            }
            let ended = async {
                while child.lock().try_wait().unwrap().is_none() {
                    sleep(Duration::from_millis(10)).await;
                }
            };
            timeout(Duration::from_secs(30), ended).await.unwrap();
        }
    }

    #[tokio::test]
    async fn a_tunnel_carries_both_ways_and_ends_with_either_side() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        for server_ends in [false, true] {
            let mut one = here().dial("pod", listener.local_addr().unwrap().port()).await.unwrap();
            let mut other: Stream = Box::new(listener.accept().await.unwrap().0);
            if server_ends {
                std::mem::swap(&mut one, &mut other);
            }
            other.write_u8(0).await.unwrap();
            assert_eq!(one.read_u8().await.unwrap(), 0);
            drop(one);
            assert!(timeout(Duration::from_secs(30), other.read_u8()).await.unwrap().is_err());
        }
    }
}
