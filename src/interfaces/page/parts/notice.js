// Toast notifications at the edge of the page, for results that the user might not otherwise see. They disappear
// automatically, except for errors, which stay until they are dismissed or displaced by newer notices.
import { html } from 'htm/preact'
import { useLayoutEffect, useState } from 'preact/hooks'
import { after } from '../clock.js'
import { Icon } from './icon.js'

const shownMs = 6_000
const actionShownMs = 20_000
const shownMost = 4

let notices = []
/** Replaced by the state setter of `Notices` once that is mounted. */
let renderNotices = () => {}
let lastId = 0

function setNotices(next) {
  notices = next
  renderNotices(notices)
}

const dismiss = (id) => setNotices(notices.filter((notice) => notice.id !== id))

function dismissAndRun(id, action) {
  dismiss(id)
  action.run()
}

/** Shows a notice. `action` is an optional button `{ text, run }`, such as Undo. */
export function say(text, { action } = {}) {
  const id = ++lastId
  setNotices([...notices, { id, text, action }].slice(-shownMost))
  after(action ? actionShownMs : shownMs, () => dismiss(id))
}

/** Shows an error. It replaces a notice with the same text, since several requests may fail for one reason. */
export function sayWrong({ message: text }) {
  const id = ++lastId
  const others = notices.filter((notice) => notice.text !== text)
  setNotices([...others, { id, text, isWrong: true }].slice(-shownMost))
}

export function Notices() {
  const [shown, show] = useState(notices)
  useLayoutEffect(() => {
    renderNotices = show
  }, [])

  return html`
    <div class="notices" role="status">
      ${shown.map(
        ({ id, text, action, isWrong }) => html`
          <p key=${id} class=${isWrong ? 'ill' : ''}>
            <span>${text}</span>
            ${action && html`<button class="plain" onClick=${() => dismissAndRun(id, action)}>${action.text}</button>`}
            <button class="bare" aria-label="Dismiss" onClick=${() => dismiss(id)}><${Icon} name="close" size=${16} /></button>
          </p>`,
      )}
    </div>
  `
}
