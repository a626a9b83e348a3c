// A view whose code is loaded when it is first shown. A paired phone then never loads one that it cannot use.
import { html } from 'htm/preact'
import { useEffect, useState } from 'preact/hooks'

/**
 * @param {() => Promise<Function>} load Gives the view's component.
 * @returns {(props: object) => unknown}
 */
export function onDemand(load) {
  /** @type {Function | undefined} */
  let View

  return (props) => {
    const [state, setState] = useState('loading')

    useEffect(() => {
      const show = (/** @type {Function} */ loaded) => {
        View = loaded
        setState('loaded')
      }
      if (!View) load().then(show, () => setState('failed'))
    }, [])

    if (View) return html`<${View} ...${props} />`
    if (state === 'loading') return html`<p class="quiet" role="status">Loading …</p>`

    // A browser does not try a failed import again.
    return html`<p class="banner care" role="alert">This view could not be loaded. <button onClick=${() => location.reload()}>Reload</button></p>`
  }
}
