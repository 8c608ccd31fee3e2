// The counterpart of cache_reader.py for node-redis: `cache_reader.cjs node-redis ADDRESS KEY ...`.
const { BasicClientSideCache, createClient } = require("redis");

async function main() {
  const [address, ...keys] = process.argv.slice(3);
  const cache = new BasicClientSideCache();
  const store = await createClient({ url: `redis://${address}`, RESP: 3, clientSideCache: cache }).connect();
  for (;;) {
    for (const key of keys) {
      const [startedAt, size] = [Number(process.hrtime.bigint()) / 1e9, cache.size()];
      console.log(startedAt, key, await store.get(key), size);
    }
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

main();
