//! A Python with programs of other projects: database clients that test the stand-in, and
//! Microsoft's parsers of T-SQL.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use crate::error::{AtPath as _, Result};
use crate::progress::Progress;
use crate::{install, packages, shell};

/// The clients, the parsers and everything that they need, each in a fixed version.
const REQUIREMENTS: &str = concat!(
    include_str!("../../standin/tests/clients/requirements.txt"),
    include_str!("../../grammar/requirements.txt")
);
/// Fails unless everything works here. Without this check, the ODBC driver would be loaded only at
/// the first connection, and its error would not say what is missing. The parsers run in .NET,
/// which is packaged only for x86_64.
const TRY: &str = "
import ctypes, pathlib, platform, mssql_python, mssql_python_odbc, pymssql
drivers = pathlib.Path(mssql_python_odbc.__file__).parent.glob('libs/linux/debian_ubuntu/*/lib/libmsodbcsql*')
assert [ctypes.CDLL(str(driver)) for driver in drivers], 'no ODBC driver'
if platform.machine() == 'x86_64':
    import dotnetcore2
    runtime = pathlib.Path(dotnetcore2.__file__).parent.glob('bin/shared/*/*/libcoreclr.so')
    assert [ctypes.CDLL(str(library)) for library in runtime], 'no .NET'
";
/// Libraries with which the ODBC driver and .NET are linked.
const LIBRARIES: [&str; 4] = ["libltdl7", "libkrb5-3", "libgssapi-krb5-2", "libstdc++6"];

/// The interpreter of a virtual environment that has the clients. It is created if necessary.
pub(crate) fn interpreter(progress: Progress) -> Result<PathBuf> {
    let interpreter = environment("clients", REQUIREMENTS, progress)?.join("python");
    let works = || shell::output(Command::new(&interpreter).args(["-c", TRY]));
    // The environment may come from the cache of an earlier machine, and the libraries may be
    // missing on this one.
    if works().is_err() {
        packages::install(&LIBRARIES, progress)?;
        works()?;
    }
    Ok(interpreter)
}

/// The folder with the programs of a virtual environment that has these packages. The list has to
/// name everything that they need.
pub(crate) fn environment(name: &str, requirements: &str, progress: Progress) -> Result<PathBuf> {
    // An environment works only with the Python that has made it.
    let version = shell::output(Command::new("python3").arg("--version"))?;
    let key = format!("{version}{requirements}");
    let folder = install::once(&format!("python-{name}"), &key, |folder| {
        let what = format!("installing Python packages ({name})");
        progress.say(&what);
        // An environment that was left half made is of no use. Pip keeps what it has downloaded.
        let mut make = Command::new("python3");
        make.args(["-m", "venv", "--clear"]).arg(folder);
        shell::output(&mut make)?;
        let file = folder.join("requirements.txt");
        fs::write(&file, requirements).at(&file)?;
        let mut pip = Command::new(folder.join("bin/python"));
        pip.args(["-m", "pip", "install", "--disable-pip-version-check", "--no-deps"]);
        pip.args(["--retries=0", "--requirement"]).arg(&file);
        install::download(&mut pip, folder, &what, progress)
    })?;
    Ok(folder.join("bin"))
}
