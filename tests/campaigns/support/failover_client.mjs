// The Node.js clients of client_failover.py. Arguments and output are those of failover_client.py.
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";

const PAUSE_MS = 50;
const [name, snippet] = process.argv.slice(2);
const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const isIoredis = name.startsWith("ioredis");
let imports = 0;

async function hostOf(store, key) {
  await store.exists(key);
  if (name.endsWith("cluster")) return isIoredis ? store.slots[0][0].split(":")[0] : store.masters[0].host;
  return /^address:(.*):/m.exec(await store.info("raft"))[1];
}

async function close(store) {
  store.removeAllListeners("node-error");
  await (isIoredis ? store.disconnect() : store.destroy());
}

async function connect(key, host) {
  for (;;) {
    const client = await import(`${pathToFileURL(snippet)}?${imports++}`);
    if ((await hostOf(client.store, key)) === host) return client;
    await close(client.store);
    await sleep(PAUSE_MS);
  }
}

for (let line; (line = (await lines.next()).value); ) {
  const [key, host] = line.split(" ");
  const client = await connect(key, host);
  let isOver = false;
  lines.next().then(() => (isOver = true));
  console.log("ready");
  for (let field = 0; !isOver; field++) {
    try {
      console.log(`ok ${field} ${await client.store[isIoredis ? "hincrby" : "hIncrBy"](key, `${field}`, 1)}`);
    } catch (error) {
      console.log(`error ${field} ${String(error).split("\n")[0]}`);
    }
    await sleep(PAUSE_MS);
  }
  await close(client.store);
  console.log("done");
}
process.exit();
