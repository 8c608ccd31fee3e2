// The console's frame: navigation, the theme, and the health that it polls once a second.

import { keysPage, locksPage, slowPage, streamsPage, valuePage } from "./data.js";
import { api, go, h, link, loginLink, openPlace, repeat, update } from "./dom.js";
import { headline, verdict } from "./health.js";
import { entriesPage, objectPage, objectsPage } from "./objects.js";
import { overviewPage } from "./overview.js";

const POLL_MS = 1000, TIMEOUT_MS = 2500;
const THEMES = ["auto", "light", "dark"];

/**
 * The pages by name. `open(element, parameters, signal)` fills the element, and returns a listener for each poll,
 * which gets the overview, whether this poll has found the cluster available, and whether it has ended a failure.
 */
const PAGES = new Map([
  ["overview", { title: "Overview", open: overviewPage }],
  ["keys", { title: "Keys", open: keysPage }],
  ["value", { tab: "keys", open: valuePage }],
  ["locks", { title: "Locks", open: locksPage }],
  ["streams", { title: "Streams", open: streamsPage }],
  ["objects", { title: "Objects", open: objectsPage }],
  ["object", { tab: "objects", open: objectPage }],
  ["entries", { tab: "objects", open: entriesPage }],
  ["slow", { title: "Slow commands", open: slowPage }],
]);

const element = (id) => document.getElementById(id);
let overview = null, receivedAt = 0, failure = null, stale = null, onPoll = () => {}, leaving = new AbortController();

function navigate() {
  const { name: asked, parameters } = openPlace(), name = PAGES.has(asked) ? asked : "overview", page = PAGES.get(name);
  const content = element("page"), hadFocus = content.contains(document.activeElement);
  const { id: focused, selectionStart, selectionEnd } = document.activeElement;
  leaving.abort();
  leaving = new AbortController();
  update(element("tabs"), [...PAGES].filter(([, each]) => each.title).map(([each, { title }]) =>
    h("a", { href: link(each), "aria-current": each === (page.tab ?? name) ? "page" : null }, title)));
  content.replaceChildren();
  onPoll = page.open(content, parameters, leaving.signal);
  if (overview) onPoll(overview);
  if (stale) update(element("verdict"), verdict(overview?.health, stale)); // its links lead to the open page
  if (hadFocus) (element(focused) ?? content).focus({ preventScroll: true });
  if (hadFocus) element(focused)?.setSelectionRange?.(selectionStart, selectionEnd);
}

async function poll() {
  const hadFailed = failure != null;
  try {
    overview = await api("overview", AbortSignal.timeout(TIMEOUT_MS));
    [receivedAt, failure] = [Date.now(), null];
  } catch (error) {
    failure = error;
  }
  const health = overview?.health;
  stale = failure && { since: receivedAt, status: failure.status, message: failure.message };
  const { title, rest } = headline(health, stale);
  document.body.classList.toggle("stale", Boolean(stale));
  document.title = `${title} · Typed Raft`;
  update(element("announcement"), `${title}, ${rest}`);
  update(element("verdict"), verdict(health, stale));
  if (!overview) return;
  update(element("viewer"), `Cluster ${health.cluster.slice(0, 8)} · `, h("span.whole", `node ${health.node}`),
    overview.user ? ` · ${overview.user}` : overview.has_users && [" · ", loginLink("a")]);
  onPoll(overview, !failure && health.available, hadFailed && !failure);
}

function setTheme(theme) {
  document.documentElement.dataset.theme = theme;
  element("theme").textContent = `Theme: ${theme}`;
}

/** Use the browser's storage, which its settings may forbid. */
function remember(use) {
  try {
    return use(localStorage);
  } catch {
    return null;
  }
}

setTheme(remember((storage) => storage.getItem("theme")) ?? "auto");
element("theme").onclick = () => {
  const theme = THEMES[(THEMES.indexOf(document.documentElement.dataset.theme) + 1) % THEMES.length];
  setTheme(theme);
  remember((storage) => storage.setItem("theme", theme));
};
window.addEventListener("hashchange", navigate);
window.addEventListener("click", ({ target, ctrlKey, metaKey, shiftKey }) => {
  if (target.closest("a")?.href === location.href && !(ctrlKey || metaKey || shiftKey)) go(location.hash);
});
navigate();
repeat(poll, POLL_MS);
