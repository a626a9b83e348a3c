// A text that people take elsewhere, with a button that copies it. Where a browser refuses that, the text can still be selected: a click
// into it does.
import { html } from 'htm/preact'
import { useRef } from 'preact/hooks'
import { Act } from './act.js'
import { say } from './notice.js'

/** `what` is what it is called in the notice, such as `Link`. */
export function Copy({ text, what }) {
  const input = useRef()
  const copy = async () => {
    // Behind a proxy without TLS, browsers do not offer the clipboard API.
    input.current.select()
    if (navigator.clipboard) await navigator.clipboard.writeText(text)
    else if (!document.execCommand('copy')) return
    say(`${what} copied`)
  }
  return html`
    <div class="copy">
      <input ref=${input} readonly value=${text} aria-label=${what} onFocus=${(event) => event.target.select()} />
      <${Act} run=${copy}>Copy<//>
    </div>
  `
}
