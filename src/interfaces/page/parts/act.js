// A button for an asynchronous action. It is disabled and marked as busy while the action runs, and shows the error
// beside itself if the action fails.
import { html } from 'htm/preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { sentence } from '../words.js'

/** `run` may return a promise. Other properties are passed to the button. */
export function Act({ run, children, ...rest }) {
  const [state, setState] = useState({})
  const isMounted = useRef(true)
  useEffect(() => {
    return () => {
      isMounted.current = false
    }
  }, [])

  const press = async (event) => {
    event.preventDefault()
    setState({ isBusy: true })

    const failure = await Promise.resolve(run()).then(
      () => undefined,
      (error) => error,
    )
    if (isMounted.current) setState({ failure })
  }

  return html`
    <button ...${rest} aria-busy=${state.isBusy ? 'true' : undefined} disabled=${state.isBusy || rest.disabled} onClick=${press}>
      ${children}
    </button>
    ${state.failure && html`<p class="wrong" role="alert">${sentence(state.failure.message)}</p>`}
  `
}
