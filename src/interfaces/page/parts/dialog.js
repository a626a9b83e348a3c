// A question or a form over the page: the dialog of the browser, which keeps the keyboard inside, closes with Escape and is told to
// screen readers. It is open as long as it is drawn.
import { html } from 'htm/preact'
import { useId, useLayoutEffect, useRef } from 'preact/hooks'
import { Icon } from './icon.js'

/** `onClose` has to stop drawing it. A `wide` one is for content, and not for a question. */
export function Dialog({ title, onClose, wide, children }) {
  const dialog = useRef()
  const id = useId()
  // An ordinary effect ends a frame later, and would take the focus from where the user has put it by then.
  useLayoutEffect(() => {
    const { current } = dialog
    const before = document.activeElement
    current.showModal()
    return () => {
      current.close()
      before?.focus?.()
    }
  }, [])
  // A click beside it is one on the dialog itself: all that is in it lies in the inner part.
  const beside = (event) => event.target === dialog.current && onClose()
  const cancel = (event) => {
    event.preventDefault()
    onClose()
  }
  return html`
    <dialog ref=${dialog} class=${wide ? 'wide' : ''} aria-labelledby=${id} onMouseDown=${beside} onCancel=${cancel}>
      <div class="inside">
        <header>
          <h2 id=${id}>${title}</h2>
          <button class="bare" aria-label="Close" onClick=${onClose}><${Icon} name="close" /></button>
        </header>
        ${children}
      </div>
    </dialog>
  `
}
