// The Node.js clients of the campaign `bursts`. `bursts.py` has the protocol.
const { createInterface } = require("node:readline");
const AsyncLimiter = require("async-ratelimiter");
const Redis = require("ioredis");
const { RateLimiterRedis } = require("rate-limiter-flexible");
const { Mutex, MultiSemaphore, Semaphore } = require("redis-semaphore");
const Redlock = require("redlock");
const { RedisRateLimiter } = require("rolling-rate-limiter");

const LIMIT = Number(process.argv[2]);
const WINDOW_MS = 20 * 86400 * 1000; // nothing expires during a trial
const ONCE = { lockTimeout: WINDOW_MS, acquireAttemptsLimit: 1, refreshInterval: 0 };

const refusedIf = (isRefusal) => (error) => (isRefusal(error) ? false : Promise.reject(error));
const holding = (lock) => ({ call: () => lock.tryAcquire(), release: () => lock.release() });

function flexible(storeClient, key) {
  const limiter = new RateLimiterRedis({ storeClient, points: LIMIT, duration: WINDOW_MS / 1000 });
  return { call: () => limiter.consume(key).then(Boolean, refusedIf((error) => !(error instanceof Error))) };
}

function rolling(client, key) {
  const limiter = new RedisRateLimiter({ client, namespace: "rolling", interval: WINDOW_MS, maxInInterval: LIMIT });
  return { call: async () => !(await limiter.limit(key)) };
}

function asyncLimiter(db, id) {
  const limiter = new AsyncLimiter({ db, id, max: LIMIT, duration: WINDOW_MS });
  return { call: async () => (await limiter.get()).remaining > 0 };
}

function redlock(store, key) {
  const locks = new Redlock([store], { retryCount: 0 });
  let held;
  const call = async () => (held = await locks.lock(key, WINDOW_MS).catch(refusedIf((e) => e.name === "LockError")));
  return { call: () => call().then(Boolean), release: () => held.unlock() };
}

const TRIALS = {
  "rate-limiter-flexible": ["limit", flexible],
  "rolling-rate-limiter": ["limit", rolling],
  "async-ratelimiter": ["rough limit", asyncLimiter],
  "redis-semaphore Mutex": ["lock", (store, key) => holding(new Mutex(store, key, ONCE))],
  "redis-semaphore Semaphore": ["semaphore", (store, key) => holding(new Semaphore(store, key, LIMIT, ONCE))],
  "redis-semaphore MultiSemaphore": [
    "semaphore",
    (store, key) => holding(new MultiSemaphore(store, key, 2 * LIMIT, 2, ONCE)),
  ],
  redlock: ["lock", redlock],
};

async function run({ port, key, trials, clients, rounds }) {
  let hasStarted = false;
  const failure = (error) => ({ error: String(error) });

  async function call(client) {
    const outcome = await client.call().catch(failure);
    if (!hasStarted) console.log("started");
    hasStarted = true;
    return outcome;
  }

  async function play(name) {
    const stores = Array.from({ length: clients }, () => new Redis(port, "127.0.0.1"));
    await Promise.all(stores.map((store) => store.ping()));
    const everyone = stores.map((store) => TRIALS[name][1](store, `${key}:${name}`));
    const outcomes = [];
    while (outcomes.length < rounds) {
      const found = await Promise.all(everyone.map(call));
      const holders = everyone.filter((client, at) => client.release && found[at] === true);
      await Promise.all(holders.map((client) => client.release().catch((error) => found.push(failure(error)))));
      outcomes.push(found);
    }
    stores.forEach((store) => store.disconnect());
    return [name, outcomes];
  }

  return Object.fromEntries(await Promise.all(trials.map(play)));
}

(async () => {
  console.log(JSON.stringify(Object.fromEntries(Object.entries(TRIALS).map(([name, [promise]]) => [name, promise]))));
  for await (const line of createInterface({ input: process.stdin })) {
    console.log(JSON.stringify(await run(JSON.parse(line))));
  }
})();
