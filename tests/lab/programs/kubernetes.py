"""Installs packages of conda-forge: kubernetes.py DIRECTORY PACKAGE.."""

import asyncio
import os
import sys

import rattler


async def main(directory, packages):
    machine = rattler.VirtualPackage.detect()
    platforms = [rattler.Subdir.current(), "noarch"]
    print("reading the list of packages", flush=True)
    found = await rattler.solve(["conda-forge"], packages, platforms=platforms, virtual_packages=machine)
    print(f"downloading {len(found)} packages, {sum(it.size for it in found) >> 20} MiB", flush=True)
    await rattler.install(found, directory, show_progress=False)


asyncio.run(main(sys.argv[1], sys.argv[2:]))
# Threads of rattler may still call into Python while it shuts down, which crashes it on a busy machine.
os._exit(0)
