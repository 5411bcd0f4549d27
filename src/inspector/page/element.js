// @ts-check
/** Helpers for elements of the page. Text is only ever set as text, so data from the process cannot inject markup. */

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {string} [kind] its class
 * @param {(string | Node)[]} content
 * @returns {HTMLElementTagNameMap[Tag]}
 */
export function make(tag, kind = '', ...content) {
  const element = document.createElement(tag);
  if (kind !== '') element.className = kind;
  element.append(...content);
  return element;
}

/**
 * Gives an element these children by changing the ones it has, so that focus, selection and clicks survive a redraw.
 * @param {Element} parent
 * @param {Node[]} children
 */
export function update(parent, children) {
  const present = [...parent.childNodes];
  for (const extra of present.slice(children.length)) extra.remove();
  for (const [n, next] of children.entries()) {
    const old = present[n];
    if (old?.isEqualNode(next)) continue;
    if (old instanceof Element && next instanceof Element && old.tagName === next.tagName) {
      for (const name of old.getAttributeNames()) if (!next.hasAttribute(name)) old.removeAttribute(name);
      for (const { name, value } of next.attributes) old.setAttribute(name, value);
      update(old, [...next.childNodes]);
    } else if (old === undefined) parent.append(next);
    else old.replaceWith(next);
  }
}

/**
 * @template {Element} Kind
 * @param {string} id
 * @param {{ new (): Kind }} kind
 * @returns {Kind}
 */
export function the(id, kind) {
  const found = document.getElementById(id);
  if (!(found instanceof kind)) throw new Error(`the page has no ${id}`);
  return found;
}
