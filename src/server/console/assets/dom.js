// Views describe elements, and `patch` changes the document until it matches. Strings only ever become text nodes.

/** @typedef {(event: Event) => void} Handler */
/** @typedef {Record<string, string | number | boolean | Handler | undefined>} Props */
/** @typedef {{ tag: string, props: Props, children: (Description | string)[] }} Description */
/** @typedef {Nested<Description | string | false | null | undefined>} Content */

const SVG_TAGS = new Set(["svg", "g", "path", "line", "text"]);
const SENTENCES = new Set(["h1", "h2", "p", "li", "td", "dd", "pre", "span"]);

/** What each element was last described as. @type {WeakMap<Node, Description>} */
const described = new WeakMap();

/**
 * Describes an element. `key` names it among its siblings, `onclick` and the like are handlers, and other props are attributes.
 * @param {string} name a tag and its classes, such as `td.number.soft`
 * @param {Props} props
 * @param {Content[]} content
 * @returns {Description}
 */
export function h(name, props = {}, ...content) {
  const [tag = "div", ...classes] = name.split(".");
  const all = [...classes, props.class].filter(Boolean).join(" ");
  return { tag, props: { ...props, class: all || undefined }, children: flat(content) };
}

/**
 * @param {Content} content
 * @returns {(Description | string)[]}
 */
function flat(content) {
  if (Array.isArray(content)) return content.flatMap(flat);
  return content ? [content] : [];
}

/**
 * Makes the children of an element match. Fields keep what was typed into them.
 * @param {Element} parent
 * @param {Content} content
 * @param {boolean} gently for changes that the user did not ask for: selected text, and a row that has the focus, stay
 *   until the user leaves them. They are marked as outdated meanwhile
 */
export function patch(parent, content, gently = false) {
  const unused = new Set(parent.childNodes);
  const nodes = flat(content).map((wanted) => {
    const node = take(unused, wanted) ?? create(wanted);
    if (typeof wanted !== "string") update(/** @type {Element} */ (node), wanted, gently);
    else if (node.nodeValue !== wanted) node.nodeValue = wanted;
    return node;
  });
  for (const node of unused) {
    if (gently && node instanceof HTMLTableRowElement && isInUse(node)) node.classList.add("outdated");
    else node.remove();
  }
  arrange(parent, nodes);
}

/**
 * Takes the first node that can become what is wanted.
 * @param {Set<ChildNode>} unused
 * @param {Description | string} wanted
 */
function take(unused, wanted) {
  for (const node of unused) {
    const was = described.get(node);
    const fits =
      typeof wanted === "string" ? node instanceof Text : was?.tag === wanted.tag && was.props.key === wanted.props.key;
    if (fits) {
      unused.delete(node);
      return node;
    }
  }
  return undefined;
}

/** @param {Description | string} wanted */
function create(wanted) {
  if (typeof wanted === "string") return new Text(wanted);
  if (SVG_TAGS.has(wanted.tag)) return document.createElementNS("http://www.w3.org/2000/svg", wanted.tag);
  return document.createElement(wanted.tag);
}

/**
 * @param {Element} element
 * @param {Description} wanted
 * @param {boolean} gently
 */
function update(element, wanted, gently) {
  const before = described.get(element)?.props ?? {};
  described.set(element, wanted);
  if (element.classList.contains("outdated")) element.classList.remove("outdated");
  for (const name of Object.keys({ ...before, ...wanted.props })) {
    const value = wanted.props[name];
    if (name === "key" || value === before[name]) continue;
    if (name.startsWith("on")) element.addEventListener(name.slice(2), dispatch);
    else if (value === undefined || value === false) element.removeAttribute(name);
    else element.setAttribute(name, value === true ? "" : String(value));
  }
  // A sentence stays as a whole: half of the old one and half of the new one could say something false.
  if (!(gently && SENTENCES.has(wanted.tag) && isSelected(element))) patch(element, wanted.children, gently);
  else if (element.textContent !== textOf(wanted)) element.classList.add("outdated");
}

/** @param {Description | string} wanted @returns {string} */
function textOf(wanted) {
  return typeof wanted === "string" ? wanted : wanted.children.map(textOf).join("");
}

/** @param {Event} event */
function dispatch(event) {
  const handler = described.get(/** @type {Node} */ (event.currentTarget))?.props[`on${event.type}`];
  if (typeof handler === "function") handler(event);
}

/**
 * Puts nodes in order. A node loses focus and selection when it moves, so the others move around one that is in use.
 * @param {Element} parent
 * @param {ChildNode[]} nodes
 */
function arrange(parent, nodes) {
  const wanted = new Set(nodes);
  let place = parent.firstChild;
  for (const node of nodes) {
    while (place && !wanted.has(place)) place = place.nextSibling;
    if (node === place || (node.parentNode === parent && isInUse(node))) place = node.nextSibling;
    else parent.insertBefore(node, place);
  }
}

/** @param {Node} node */
function isSelected(node) {
  const selection = getSelection();
  return selection?.type === "Range" && selection.getRangeAt(0).intersectsNode(node);
}

/** @param {Node} node */
function isInUse(node) {
  return node.contains(document.activeElement) || isSelected(node);
}

/** @param {string} id of an element of index.html */
export function part(id) {
  const element = document.getElementById(id);
  if (!element) throw new Error(`index.html has no #${id}`);
  return element;
}
