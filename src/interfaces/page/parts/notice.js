// Toast notifications at the edge of the page, for results that the user might not otherwise see. They disappear
// automatically, except for errors, which stay until they are dismissed or displaced by newer notices. A failure that
// no view handles is shown here too, so that no action fails silently.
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
  Promise.resolve(action.run()).catch(sayFailure)
}

/** Shows a notice. `action` is an optional button `{ text, run }`, such as Undo. */
export function say(text, { action } = {}) {
  const id = ++lastId
  setNotices([...notices, { id, text, action }].slice(-shownMost))
  after(action ? actionShownMs : shownMs, () => dismiss(id))
}

/** Shows an error. It replaces a notice with the same text, since several requests may fail for one reason. */
export function sayWrong({ message: text }, { action } = {}) {
  const id = ++lastId
  const others = notices.filter((notice) => notice.text !== text)
  setNotices([...others, { id, text, action, isWrong: true }].slice(-shownMost))
}

/** Shows a failure, unless the page itself has cancelled the request. */
export function sayFailure(failure) {
  if (failure?.name !== 'AbortError') sayWrong({ message: failure?.message ?? String(failure) })
}

export function Notices() {
  const [shown, show] = useState(notices)
  useLayoutEffect(() => {
    renderNotices = show
    show(notices)

    const onUnhandled = ({ reason }) => sayFailure(reason)
    addEventListener('unhandledrejection', onUnhandled)
    return () => removeEventListener('unhandledrejection', onUnhandled)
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
