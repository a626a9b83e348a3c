// A read-only text field with a Copy button. A click selects the text, so that the user can copy it by hand if the
// browser denies access to the clipboard.
import { html } from 'htm/preact'
import { useRef } from 'preact/hooks'
import { Act } from './act.js'
import { say } from './notice.js'

/** `what` names the text in the label and the confirmation, such as `Link`. */
export function Copy({ text, what }) {
  const input = useRef()
  const copy = async () => {
    // Select the text for the `execCommand` fallback: behind a proxy without TLS, browsers have no clipboard API.
    input.current.select()
    if (navigator.clipboard) await navigator.clipboard.writeText(text)
    else if (!document.execCommand('copy')) throw new Error('the browser does not allow that; copy the text by hand')
    say(`${what} copied`)
  }
  return html`
    <div class="copy">
      <input ref=${input} readonly value=${text} aria-label=${what} onFocus=${(event) => event.target.select()} />
      <${Act} run=${copy}>Copy<//>
    </div>
  `
}
