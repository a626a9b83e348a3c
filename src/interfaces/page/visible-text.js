// Shows bidirectional control characters as escapes, as the command line does. A browser would obey them, and could
// display a name that ends in `.exe` as if it ended in `.jpg`. This applies to all rendered text except the
// `textContent` property, which file previews use to show text unchanged.
import { options } from 'preact'

const controls = /[\u202a-\u202e\u2066-\u2069]/g
const shownAttributes = ['alt', 'aria-label', 'placeholder', 'title']

/** @param {string} text */
const visible = (text) => text.replace(controls, (control) => `\\u${control.charCodeAt(0).toString(16)}`)

/** Call it once, before the first render. */
export function showBidiControls() {
  const previous = options.vnode
  // Preact calls this hook for every node that it creates.
  options.vnode = (/** @type {{ type: unknown, props: any }} */ node) => {
    // The `props` of a text node are its text.
    if (typeof node.props === 'string') {
      node.props = visible(node.props)
    } else if (typeof node.type === 'string') {
      for (const name of shownAttributes) {
        if (typeof node.props[name] === 'string') node.props[name] = visible(node.props[name])
      }
    }
    previous?.(/** @type {import('preact').VNode} */ (node))
  }
}
