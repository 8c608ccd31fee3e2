// Building and updating elements. Strings only ever become text nodes, never markup.

const SVG_TAGS = new Set(["svg", "g", "rect", "line", "path", "circle", "text", "title"]);

/** Create an element. `tag` may have classes, as in "td.number"; children that are null or false are skipped. */
export function h(tag, ...children) {
  const [name, ...classes] = tag.split(".");
  const element = SVG_TAGS.has(name)
    ? document.createElementNS("http://www.w3.org/2000/svg", name)
    : document.createElement(name);
  if (classes.length) element.setAttribute("class", classes.join(" "));
  const attributes = children[0]?.constructor === Object ? children.shift() : {};
  for (const [key, value] of Object.entries(attributes)) {
    if (key.startsWith("on")) element[key] = value;
    else if (value != null) element.setAttribute(key, value);
  }
  element.append(...present(children));
  return element;
}

const present = (children) => children.flat(Infinity).filter((child) => child != null && child !== false);

/** Give `parent` these children, but keep the elements that it has, so that focus and selected text survive. */
export function update(parent, ...children) {
  const wanted = present(children).map((child) => (child instanceof Node ? child : new Text(child)));
  wanted.forEach((fresh, place) => {
    const old = parent.childNodes[place];
    if (!old) parent.append(fresh);
    else if (old.nodeName !== fresh.nodeName) old.replaceWith(fresh);
    else if (old instanceof Text) { if (old.data !== fresh.data) old.data = fresh.data; }
    else {
      for (const name of old.getAttributeNames()) if (!fresh.hasAttribute(name)) old.removeAttribute(name);
      for (const { name, value } of fresh.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
      old.onclick = fresh.onclick;
      update(old, ...fresh.childNodes);
    }
  });
  while (parent.childNodes.length > wanted.length) parent.lastChild.remove();
}

/** Create a table. A column is its title, or [title, class]. In a narrow window, each row becomes a card. */
export function table(columns, rows) {
  const specs = columns.map((column) => [column].flat());
  const cell = (content, place) => h("td", { class: specs[place][1], "data-label": specs[place][0] }, h("div", content));
  return h("table",
    h("thead", h("tr", specs.map(([title, kind]) => h("th", { class: kind, scope: "col" }, title)))),
    h("tbody", rows.map((cells) => h("tr", cells.map(cell)))));
}

/** Fetch JSON from this node. The error's `status` is the HTTP status, if there was a response. */
export async function api(path, signal) {
  const url = new URL(`api/${path}`, location.href);
  url.username = url.password = ""; // fetch refuses a URL with a login
  const response = await fetch(url, { signal, headers: { "X-Requested-With": "fetch" } }); // so a 401 opens no dialog
  if (!response.ok) throw Object.assign(new Error((await response.text()).trim()), { status: response.status });
  return response.json();
}

/** Call `step` now and `pauseMs` after each call has ended. A hidden tab makes no calls. */
export async function repeat(step, pauseMs) {
  for (;;) {
    if (!document.hidden) await step();
    await new Promise((resolve) => {
      const wake = () => {
        clearTimeout(timer);
        document.removeEventListener("visibilitychange", wake);
        resolve();
      };
      const timer = setTimeout(wake, pauseMs);
      document.addEventListener("visibilitychange", wake);
    });
  }
}

/** Return the link to a page of the console. */
export function link(page, parameters = {}) {
  const query = String(new URLSearchParams(Object.entries(parameters).filter(([, value]) => value)));
  return `#${page}${query ? "?" : ""}${query}`;
}

/** Follow a link of the console. If its page is the one that is open, that is opened anew. */
export function go(hash) {
  if (location.hash === hash) window.dispatchEvent(new Event("hashchange"));
  else location.hash = hash;
}

/** Return the name and the parameters of the page that is open. */
export function openPlace() {
  const [, name, query] = location.hash.match(/^#?([^?]*)\??(.*)$/s);
  return { name, parameters: new URLSearchParams(query) };
}

/** Return a link that makes the browser ask for a login, and then leads back to the open page. */
export const loginLink = (tag) => h(tag, { href: `login${location.hash}` }, "Log in");
