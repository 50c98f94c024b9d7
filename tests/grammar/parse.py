"""Microsoft's own T-SQL parsers: reads batches, a JSON list of texts, and says what is wrong in each.

SqlParser is that of Management Studio and of the tools service; ScriptDOM is that of SqlPackage. Both are .NET assemblies in
PyPI's mssql-cli. A newer ScriptDOM, which knows levels 160 and 170, is inside the formatter maxdop.
"""

import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile

import clr_loader
import dotnetcore2
import mssqlcli
import pythonnet

# Without it .NET wants ICU.
os.environ["DOTNET_SYSTEM_GLOBALIZATION_INVARIANT"] = "1"
SETTINGS = pathlib.Path(__file__).with_name("parse.runtimeconfig.json")
RUNTIME = pathlib.Path(dotnetcore2.__file__).with_name("bin")
pythonnet.set_runtime(clr_loader.get_coreclr(runtime_config=str(SETTINGS), dotnet_root=str(RUNTIME)))
sys.path.append(str(pathlib.Path(mssqlcli.__file__).parent / "mssqltoolsservice" / "bin"))

import clr  # noqa: E402

clr.AddReference("Microsoft.SqlServer.SqlParser")
clr.AddReference("Microsoft.SqlServer.TransactSql.ScriptDom")

from Microsoft.SqlServer.Management.SqlParser.Common import DatabaseCompatibilityLevel  # noqa: E402
from Microsoft.SqlServer.Management.SqlParser.Parser import ParseOptions, Parser  # noqa: E402
from Microsoft.SqlServer.TransactSql.ScriptDom import TSql140Parser, TSql150Parser  # noqa: E402
from System.IO import StringReader  # noqa: E402

LITERAL = r"N'(?:[^']|'')*'"
NAME = r"\[(?:[^\]]|\]\])*\]"
OPTIONS = rf"\((?:[^()']|{LITERAL}|\([^()]*\))*\)"
MEMBERS = rf"{LITERAL} WITH {OPTIONS}(?:,\s*{LITERAL} WITH {OPTIONS})*"
ON_GROUPS = rf"AVAILABILITY GROUP ON\s+{MEMBERS}"
ALTER_GROUP = rf"ALTER AVAILABILITY GROUP {NAME}"
DATABASES = rf"(?:DATABASE {NAME}(?:, {NAME})* )?"

# Statements that ScriptDOM does not know, and the page of the documentation that allows each. SqlParser knows and judges them.
# The rest of their batches is read by all.
UNKNOWN_TO_SCRIPTDOM = [
    ("CREATE AVAILABILITY GROUP (Transact-SQL)", rf"CREATE AVAILABILITY GROUP {NAME}\s+WITH {OPTIONS}\s+FOR {DATABASES}REPLICA ON\s+{MEMBERS}"),
    ("CREATE AVAILABILITY GROUP (Transact-SQL)", rf"CREATE AVAILABILITY GROUP {NAME} WITH \(DISTRIBUTED\) {ON_GROUPS}"),
    ("ALTER AVAILABILITY GROUP (Transact-SQL)", rf"{ALTER_GROUP} JOIN {ON_GROUPS}"),
    ("ALTER AVAILABILITY GROUP (Transact-SQL)", rf"{ALTER_GROUP} MODIFY {ON_GROUPS}"),
    ("ALTER AVAILABILITY GROUP (Transact-SQL)", rf"{ALTER_GROUP} (?:ADD|MODIFY) REPLICA ON {MEMBERS}"),
    ("ALTER AVAILABILITY GROUP (Transact-SQL)", rf"{ALTER_GROUP} JOIN WITH \(CLUSTER_TYPE = EXTERNAL\)"),
    ("ALTER AVAILABILITY GROUP (Transact-SQL)", rf"{ALTER_GROUP} GRANT CREATE ANY DATABASE"),
    ("ALTER AVAILABILITY GROUP (Transact-SQL)", rf"{ALTER_GROUP} SET \(ROLE = SECONDARY\)"),
    ("ALTER AVAILABILITY GROUP (Transact-SQL)", rf"{ALTER_GROUP} SET \(REQUIRED_SYNCHRONIZED_SECONDARIES_TO_COMMIT = \d+\)"),
    ("ALTER AVAILABILITY GROUP (Transact-SQL)", rf"{ALTER_GROUP} MODIFY REPLICA ON {LITERAL} WITH \(PRIMARY_ROLE \(READ_ONLY_ROUTING_LIST = {OPTIONS}\)\)"),
    ("ALTER AVAILABILITY GROUP (Transact-SQL)", rf"{ALTER_GROUP} (?:ADD LISTENER {LITERAL} \(WITH IP {OPTIONS}, PORT = \d+\)|REMOVE LISTENER {LITERAL})"),
    ("CREATE CERTIFICATE (Transact-SQL)", rf"(?:CREATE|ALTER) CERTIFICATE {NAME}(?: FROM BINARY = 0x[0-9A-F]+)? WITH PRIVATE KEY \(BINARY = 0x[0-9A-F]+, DECRYPTION BY PASSWORD = {LITERAL}\)"),
    ("CREATE CERTIFICATE (Transact-SQL)", rf"CREATE CERTIFICATE {NAME}(?: AUTHORIZATION {NAME})? FROM BINARY = 0x[0-9a-fA-F]+"),
    ("RESTORE statements (Transact-SQL)", rf"RESTORE DATABASE {NAME} WITH RECOVERY, KEEP_CDC(?:, ENABLE_BROKER)?"),
]


def sql_parser(level):
    """SqlParser at one compatibility level."""
    options = ParseOptions()
    options.CompatibilityLevel = level

    def faults(texts):
        for text in texts:
            # It takes THROW behind BEGIN for the start of BEGIN CONVERSATION. The engine does not, nor does ScriptDOM.
            text = re.sub(r"\bBEGIN(\s+)THROW\b", r"BEGIN;\1THROW", text)
            yield [(error.Start.LineNumber, error.Message) for error in Parser.Parse(text, options).Errors]

    return faults


def script_dom(parser):
    """The older ScriptDOM at one compatibility level."""

    def faults(texts):
        for text in texts:
            # It knows no URL as the device of a backup. The newer one does.
            text = re.sub(r"\bURL(?= = N'(?:s3|https)://)", "DISK", text)
            _, errors = parser.Parse(StringReader(without_unknown(text)), None)
            yield [(error.Line, error.Message) for error in errors]

    return faults


def newer_script_dom(level):
    """The newer ScriptDOM, which tells the first fault of a file."""

    def faults(texts):
        with tempfile.TemporaryDirectory() as folder:
            files = [pathlib.Path(folder, f"{number}.sql") for number in range(len(texts))]
            for file, text in zip(files, texts):
                file.write_text(without_unknown(text), encoding="utf-8")
            program = pathlib.Path(sys.executable).with_name("maxdop")
            command = [program, "--check", "--parser-version", level, folder]
            said = subprocess.run(command, capture_output=True, text=True, check=False).stderr
        for file in files:
            found = re.search(rf"{re.escape(str(file))}: could not be parsed.*? (\d+):\d+: (.*)", said)
            yield [(int(found[1]), found[2])] if found else []

    return faults


PARSERS = {
    "SqlParser 140": sql_parser(DatabaseCompatibilityLevel.Version140),
    "SqlParser 150": sql_parser(DatabaseCompatibilityLevel.Version150),
    "ScriptDOM 140": script_dom(TSql140Parser(True)),
    "ScriptDOM 150": script_dom(TSql150Parser(True)),
    "ScriptDOM 160": newer_script_dom("160"),
    "ScriptDOM 170": newer_script_dom("170"),
}


def without_unknown(text):
    """A harmless statement of as many lines stands for each that ScriptDOM does not know."""
    for _, shape in UNKNOWN_TO_SCRIPTDOM:
        text = re.sub(shape, lambda found: "PRINT N''" + "\n" * found[0].count("\n"), text)
    # Nor does it know these two options ("Back up to URL for S3-compatible object storage"). It reads the rest of their statements.
    return re.sub(rf"\b(?:BACKUP|RESTORE)_OPTIONS = ({LITERAL})", r"MEDIANAME = \1", text)


def inner(text):
    """The texts that a batch runs with EXEC, and where they begin: literals, and what is made of the rows of a view."""
    for found in re.finditer(rf"EXEC \(({LITERAL})\)", text):
        yield text.count("\n", 0, found.start()), value(found[1])
    for found in re.finditer(r"STRING_AGG\(CAST\((N'.*) AS nvarchar\(max\)\), N' '\)", text):
        pieces = re.sub(r"QUOTENAME\([\w.]+\)", "N'[x]'", found[1])
        pieces = re.sub(r"CAST\([\w.]+ AS nvarchar\(\d+\)\)", "N'1'", pieces)
        yield text.count("\n", 0, found.start()), "".join(map(value, re.findall(LITERAL, pieces)))


def value(literal):
    return literal[2:-1].replace("''", "'")


def main():
    batches = json.load(sys.stdin)
    texts, places = [], []
    pending = [(number, 0, text) for number, text in enumerate(batches)]
    while pending:
        number, before, text = pending.pop()
        texts.append(text)
        places.append((number, before))
        pending.extend((number, before + more, inside) for more, inside in inner(text))
    answer = [[] for _ in batches]
    for name, parser in PARSERS.items():
        for (number, before), faults in zip(places, parser(texts)):
            answer[number].extend({"line": before + line, "parser": name, "message": said} for line, said in faults)
    json.dump(answer, sys.stdout)


main()
