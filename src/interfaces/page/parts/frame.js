// The frame around all views: the navigation, the name of this machine, and a banner when the peer is unreachable.
import { html } from 'htm/preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { useDevice, useLive } from '../live.js'
import { to } from '../place.js'
import { Dropping } from './dropping.js'
import { Icon } from './icon.js'
import { Notices } from './notice.js'
import { Uploading } from './uploading.js'

/** `views` as in main.js; `view` is the one that is shown. */
export function Frame({ views, view, children }) {
  const name = useLive(({ status }) => status?.name)
  const isReadOnly = useDevice()?.isReadOnly
  const main = useRef()
  const lastView = useRef(view)

  useLayoutEffect(() => {
    document.title = view.name === 'home' ? 'potluck' : `${view.title} · potluck`

    // Move the focus to the new view, so that keyboard and screen reader users do not stay on the navigation link.
    // A view that has focused one of its own fields keeps that focus.
    const hasNavigated = lastView.current !== view
    if (hasNavigated && !main.current.contains(document.activeElement)) main.current.focus({ preventScroll: true })
    lastView.current = view
  }, [view])

  const ariaCurrent = (name) => (name === view.name ? 'page' : undefined)
  const iconLink = ({ name, title, icon }) => html`
    <a class="beside-brand" href=${to(name)} aria-label=${title} aria-current=${ariaCurrent(name)}><${Icon} name=${icon} /></a>
  `
  const navLink = ({ name, title, icon, isBesideBrand }) => html`
    <a href=${name === 'home' ? to() : to(name)} class=${isBesideBrand ? 'wide-only' : undefined} aria-current=${ariaCurrent(name)}>
      <${Icon} name=${icon} />${title}
    </a>
  `

  return html`
    <a class="skip" href="#main" onClick=${(event) => skip(event, main)}>Skip to the content</a>
    <header class="frame">
      <a class="brand" href=${to()}><img src="/page/icon.svg" alt="" width="28" height="28" />potluck</a>
      ${views.map((listed) => listed.isBesideBrand && iconLink(listed))}
      <nav aria-label="Main">${views.map(navLink)}</nav>
      ${name && html`<p class="here"><${Icon} name="machine" size=${16} /><span>${name}</span></p>`}
    </header>
    <main id="main" tabindex="-1" ref=${main}><${Connection} />${children}</main>
    ${!isReadOnly && html`<${Dropping} />`}
    <div class="corner">
      <${Notices} />
      <${Uploading} />
    </div>
  `
}

function skip(event, main) {
  event.preventDefault()
  main.current.focus()
}

/** Shows a banner if the connection is lost or the peer was updated. */
export function Connection() {
  const link = useLive((live) => live.link)
  const isOutdated = useLive((live) => live.isOutdated)
  const who = useDevice() ? 'The machine that runs potluck' : 'potluck on this machine'
  const lost = `${who} does not answer. What you see may be out of date; this page reconnects automatically.`

  return html`
    <div role="status">
      ${link === 'lost' && html`<p class="banner care">${lost}</p>`}
      ${
        isOutdated &&
        link === 'live' &&
        html`<p class="banner">
          potluck was updated. <button class="plain" onClick=${() => location.reload()}>Load the new page</button>
        </p>`
      }
    </div>
  `
}
