// The client of the part `restarts` of exactly_once.py: ioredis with its default settings, at a steady rate.
// It pushes numbers to a list until the file `stop` exists, and then prints how many, and its errors, as JSON.
const { existsSync, readFileSync } = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");
const { Redis } = require("ioredis");

const { PORT, USERNAME, PASSWORD, AUTHORITY } = process.env;
const [key, perSecond] = process.argv.slice(2);
const tls = AUTHORITY ? { ca: readFileSync(AUTHORITY), servername: "localhost" } : undefined;
const store = new Redis({ host: "127.0.0.1", port: Number(PORT), username: USERNAME, password: PASSWORD, tls });
const errors = [];
store.on("error", (error) => errors.push(String(error)));

(async () => {
  const writes = [];
  const began = performance.now();
  while (!existsSync("stop")) {
    while (writes.length < ((performance.now() - began) * perSecond) / 1000) {
      writes.push(store.rpush(key, writes.length).catch((error) => errors.push(String(error))));
    }
    await sleep(1);
  }
  await Promise.all(writes);
  console.log(JSON.stringify({ writes: writes.length, errors }));
  store.disconnect();
})();
