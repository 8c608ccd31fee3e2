// The ioredis client of exactly_once.py; counting.py describes its interface.
const { existsSync, readFileSync } = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");
const { Redis } = require("ioredis");

const { PORT, USERNAME, PASSWORD, AUTHORITY } = process.env;
const tls = AUTHORITY ? { ca: readFileSync(AUTHORITY) } : undefined;
const store = new Redis({ host: "localhost", port: Number(PORT), username: USERNAME, password: PASSWORD, tls });
store.on("error", (error) => console.log(String(error)));

(async () => {
  while (!existsSync("stop")) {
    console.log(String(await store.incr(process.argv[2]).catch((error) => error)));
    await sleep(5);
  }
  store.disconnect();
})();
