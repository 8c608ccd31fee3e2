// The ioredis and node-redis clients of long_outages.py; tellers.py describes their interface.
const { existsSync } = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");

const [, , library, name] = process.argv;
const port = Number(process.env.PORT);

// Neither library has a timeout for a command that it has sent.
async function ioredis() {
  const store = new (require(library).Redis)({ host: "127.0.0.1", port });
  store.on("error", () => {});
  return {
    watch: () => store.watch("ledger"),
    read: () => Promise.all([store.llen("ledger"), store.mget("ann", "bob")]),
    async write(ann, bob, entry) {
      const replies = await store.multi().set("ann", ann).set("bob", bob).rpush("ledger", entry).exec();
      for (const [error] of replies ?? []) if (error) throw error;
      return replies !== null;
    },
    pop: async () => (await store.blpop(`jobs:${name}`, 1))?.[1],
    close: () => store.disconnect(),
  };
}

async function nodeRedis() {
  const { createClient, WatchError } = require(library);
  const store = await createClient({ socket: { host: "127.0.0.1", port } }).on("error", () => {}).connect();
  return {
    watch: () => store.watch("ledger"),
    read: () => Promise.all([store.lLen("ledger"), store.mGet(["ann", "bob"])]),
    async write(ann, bob, entry) {
      try {
        await store.multi().set("ann", ann).set("bob", bob).rPush("ledger", entry).exec();
        return true;
      } catch (error) {
        if (error instanceof WatchError) return false;
        throw error;
      }
    },
    pop: async () => (await store.blPop(`jobs:${name}`, 1))?.element,
    close: () => store.destroy(),
  };
}

async function transfer(store, number) {
  await store.watch();
  const [length, balances] = await store.read();
  const [ann, bob] = balances.map(Number);
  await sleep(Math.random() * 100);
  const amount = Math.floor(Math.random() * (ann + bob + 1)) - bob;
  const isDone = await store.write(String(ann - amount), String(bob + amount), `${length} ${name} ${number}`);
  return isDone ? "done" : "conflict";
}

async function pop(store) {
  const job = await store.pop();
  return job ? `done ${job}` : "empty";
}

async function repeat(step) {
  const store = await (library === "redis" ? nodeRedis() : ioredis());
  for (let number = 0; !existsSync("stop"); number++) {
    console.log(step.name, String(number), await step(store, number).catch((error) => `error ${error}`));
    await sleep(20);
  }
  store.close();
}

console.log(`version 0 ${require(`${library}/package.json`).version}`);
[transfer, pop].forEach(repeat);
