// A button that does something which takes a moment: it cannot be pressed twice, shows that it works, and says beside it what went
// wrong, if it did.
import { html } from 'htm/preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { sentence } from '../words.js'

/** `run` may give a promise. Whatever else it is given goes to the button. */
export function Act({ run, children, ...rest }) {
  const [state, set] = useState({})
  const isThere = useRef(true)
  useEffect(() => () => (isThere.current = false), [])
  const press = async (event) => {
    event.preventDefault()
    set({ isBusy: true })
    const failure = await Promise.resolve(run()).then(
      () => undefined,
      (error) => error,
    )
    if (isThere.current) set({ failure })
  }
  return html`
    <button ...${rest} aria-busy=${state.isBusy ? 'true' : undefined} disabled=${state.isBusy || rest.disabled} onClick=${press}>
      ${children}
    </button>
    ${state.failure && html`<p class="wrong" role="alert">${sentence(state.failure.message)}</p>`}
  `
}
