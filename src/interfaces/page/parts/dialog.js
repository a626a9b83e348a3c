// A modal dialog, which is open as long as it is rendered. It uses the native element, which traps the keyboard focus,
// closes with Escape and is announced by screen readers.
import { html } from 'htm/preact'
import { useId, useLayoutEffect, useRef } from 'preact/hooks'
import { Icon } from './icon.js'

/** `onClose` must unmount the dialog. Use `wide` for content such as previews. */
export function Dialog({ title, onClose, wide, children }) {
  const dialog = useRef()
  const id = useId()

  // A layout effect, because the cleanup of `useEffect` runs a frame later and could then steal the user's focus.
  useLayoutEffect(() => {
    const { current } = dialog
    const before = document.activeElement
    current.showModal()

    return () => {
      current.close()
      before?.focus?.()
    }
  }, [])

  // Only a click on the backdrop has the dialog element as its target, because all content is in the inner element.
  const closeOnBackdrop = (event) => {
    if (event.target === dialog.current) onClose()
  }
  const cancel = (event) => {
    event.preventDefault()
    onClose()
  }

  return html`
    <dialog ref=${dialog} class=${wide ? 'wide' : ''} aria-labelledby=${id} onMouseDown=${closeOnBackdrop} onCancel=${cancel}>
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
