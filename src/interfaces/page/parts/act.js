// A button for an asynchronous action. It is disabled and marked as busy while the action runs, and shows the error
// beside itself if the action fails. If the button is gone by then, the error becomes a notice.
import { html } from 'htm/preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { sentence } from '../words.js'
import { sayFailure } from './notice.js'

/** `run` may return a promise. Other properties are passed to the button. */
export function Act({ run, children, ...rest }) {
  const [state, setState] = useState({})
  const isMounted = useRef(true)
  useLayoutEffect(() => {
    return () => {
      isMounted.current = false
    }
  }, [])

  const press = async (event) => {
    event.preventDefault()
    setState({ isBusy: true })

    try {
      await run()
      setState({})
    } catch (failure) {
      if (isMounted.current) setState({ failure })
      else sayFailure(failure)
    }
  }

  return html`
    <button ...${rest} aria-busy=${state.isBusy ? 'true' : undefined} disabled=${state.isBusy || rest.disabled} onClick=${press}>
      ${children}
    </button>
    ${state.failure && html`<p class="wrong" role="alert">${sentence(state.failure.message)}</p>`}
  `
}
