// A dialog that asks for the name of a file or directory. It stays open and shows the reason if the name is refused.
import { html } from 'htm/preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { Act } from './act.js'
import { Dialog } from './dialog.js'

/** @param {{ title: string, action: string, initial?: string, run: (name: string) => Promise<void>, onClose: () => void }} props */
export function NameDialog({ title, action, initial = '', run, onClose }) {
  const field = useRef(/** @type {HTMLInputElement | null} */ (null))

  useLayoutEffect(() => {
    if (!field.current) return

    field.current.value = initial
    field.current.focus()

    // Select the name without its extension, so that typing keeps the extension.
    const dot = initial.lastIndexOf('.')
    field.current.setSelectionRange(0, dot > 0 ? dot : initial.length)
  }, [])

  const submit = async () => {
    const typed = field.current?.value ?? ''
    const name = typed.trim()
    if (name === '') throw new Error('type a name')
    if (name.includes('/') || name === '.' || name === '..')
      throw new Error('a name cannot contain a slash, or be one or two dots')

    if (typed !== initial) await run(name)
    onClose()
  }

  return html`
    <${Dialog} title=${title} onClose=${onClose}>
      <form class="file-form">
        <label>Name<input ref=${field} type="text" autocomplete="off" autocapitalize="off" spellcheck=${false} /></label>
        <${Act} class="main" type="submit" run=${submit}>${action}<//>
      </form>
    <//>
  `
}
