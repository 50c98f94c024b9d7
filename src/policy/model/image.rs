//! The images of SQL Server that Quorate suggests. None of them has a known hazard
//! (docs/reference/licensing.md).

pub const FOR_2019: &str = "mcr.microsoft.com/mssql/server:2019-CU32-ubuntu-20.04";
pub const FOR_2022: &str = "mcr.microsoft.com/mssql/server:2022-CU27-GDR1-ubuntu-22.04";
/// The default, because nearly all public reports about groups of type EXTERNAL are from 2025.
pub const FOR_2025: &str = "mcr.microsoft.com/mssql/server:2025-CU10-ubuntu-24.04";
