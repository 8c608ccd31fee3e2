// Lookup of visible items by binary search in sorted groups, with sampling when there are too many to draw.

/** The first position in the sorted `values` that is not below `wanted`. */
function lowerBound(values, wanted) {
  let low = 0;
  let high = values.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (values[middle] < wanted) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Group `items` by `key` and sort each group by `start`. A group's `reach` is the running maximum of `end`. */
function grouped(items, key, start, end) {
  const byKey = new Map();
  for (const item of items) {
    const k = key(item);
    if (!byKey.has(k)) byKey.set(k, []);
    byKey.get(k).push(item);
  }
  return [...byKey.values()].map((members) => sortedGroup(members, start, end));
}

function sortedGroup(members, start, end) {
  members.sort((a, b) => start(a) - start(b) || a - b);
  const starts = Float64Array.from(members, start);
  const reach = Float64Array.from(members, end);
  for (let i = 1; i < reach.length; i++) reach[i] = Math.max(reach[i], reach[i - 1]);
  return { items: Int32Array.from(members), starts, reach };
}

/** Return the half-open range of positions in `group` whose items may be visible between `from` and `to`. */
function rangeIn(group, from, to) {
  return [lowerBound(group.reach, from), lowerBound(group.starts, to + 1e-9)];
}

/** Return an upper bound on the number of items of `groups` that are visible between `from` and `to`. */
function visibleCount(groups, from, to) {
  let count = 0;
  for (const group of groups) {
    const [first, last] = rangeIn(group, from, to);
    count += Math.max(0, last - first);
  }
  return count;
}

/**
 * Call `take` for the items of `group` between `from` and `to`, and return the number of calls. With a `gap` in
 * seconds, take only the first item in each time bucket of that length. Buckets stay fixed while the view pans.
 */
function eachVisible(group, from, to, gap, take) {
  let [i, last] = rangeIn(group, from, to);
  if (gap && i < last) i = lowerBound(group.starts, Math.floor(group.starts[i] / gap) * gap);
  let count = 0;
  while (i < last) {
    take(group.items[i]);
    count++;
    i = gap ? Math.max(i + 1, lowerBound(group.starts, (Math.floor(group.starts[i] / gap) + 1) * gap)) : i + 1;
  }
  return count;
}

/**
 * Return the sampling gap in seconds that keeps the number of drawn items within `budget`, or 0 if all fit. It is a
 * power of two, so that a small zoom keeps the same items, and is shared by all groups, so that rare kinds are drawn in
 * full.
 */
function samplingGap(groups, from, to, budget) {
  const each = groups.map((group) => visibleCount([group], from, to)).filter((count) => count > 0);
  const drawn = (gap) => each.reduce((sum, count) => sum + Math.min(count, (to - from) / gap + 1), 0);
  if (drawn(Number.MIN_VALUE) <= budget) return 0;
  let gap = 2 ** Math.ceil(Math.log2((to - from) / budget));
  while (drawn(gap) > Math.max(budget, each.length * 2)) gap *= 2;
  return gap;
}
