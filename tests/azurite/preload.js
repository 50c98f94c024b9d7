// Runs inside Azurite. It ends with its parent, and takes its time from the header `x-simulated-time`
// if requests have one, so that blobs age and tokens expire by the clock of a simulation test.

import { subscribe } from "node:diagnostics_channel";
import process from "node:process";

process.on("disconnect", () => process.exit(0));

let simulated;
subscribe("http.server.request.start", ({ request }) => {
  simulated = request.headers["x-simulated-time"] ?? simulated;
});
globalThis.Date = new Proxy(Date, {
  construct: (real, values) => new real(...(values.length === 0 && simulated ? [simulated] : values)),
});
