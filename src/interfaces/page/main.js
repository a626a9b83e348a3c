// The page of a running peer, as people see it in a browser. Nothing is built: the browser loads these files as they are.
//
// To add a view, export a component from a file in `views/`, and give it a name, title and icon in `allViews` below.
// The name is the first part of its address (`#/folders`). Live data comes from `useLive` (live.js). Other data comes
// from `ask` and `follow` (peer.js), which run the same operations as the CLI; declare new ones in src/api first.
// Offer a control only if `useCan` (live.js) says that its operation works here.
// words.js formats numbers, `parts/` has shared components, and colours and spacing are variables in style.css.
// Text needs no escaping: templates never interpret it as markup.
// `useEffect` and its cleanup run after the user can already act. Use `useLayoutEffect` to set an input, move the
// focus, scroll or subscribe to events.
import { html, render } from 'htm/preact'
import { useErrorBoundary, useLayoutEffect } from 'preact/hooks'
import { DeviceDoor, enterDevice } from './device-door.js'
import { useCan, useLive, watch } from './live.js'
import { Connection, Frame } from './parts/frame.js'
import { onDemand } from './parts/on-demand.js'
import { enter, isDevicePage, keyInAddress, pass } from './peer.js'
import { usePlace } from './place.js'
import { Activity } from './views/activity.js'
import { Devices } from './views/devices.js'
import { Folders } from './views/folders.js'
import { Home } from './views/home.js'
import { Links } from './views/links.js'
import { Machines } from './views/machines.js'
import { Peers } from './views/peers.js'
import { Search } from './views/search.js'
import { Settings } from './views/settings.js'
import { showBidiControls } from './visible-text.js'

const Content = onDemand(async () => (await import('./views/content.js')).Content)

/**
 * In navigation order. A view gets the remaining path segments as `names`, and the query string as `query`. It is
 * offered only if the operation in `needs` works here, and the one in `unless` does not.
 */
const allViews = [
  { name: 'home', title: 'Home', icon: 'home', View: Home, needs: 'space' },
  { name: 'folders', title: 'Folders', icon: 'folder', View: Folders, needs: 'folder/ls' },
  { name: 'content', title: 'Content', icon: 'list', View: Content, needs: 'content' },
  { name: 'links', title: 'Links', icon: 'link', View: Links, needs: 'link' },
  { name: 'machines', title: 'Machines', icon: 'machine', View: Machines, needs: 'members' },
  { name: 'machines', title: 'Peers', icon: 'machine', View: Peers, needs: 'peers', unless: 'members' },
  { name: 'devices', title: 'Phones', icon: 'phone', View: Devices, needs: 'folder/share' },
  { name: 'devices', title: 'Keys', icon: 'key', View: Devices, needs: 'key/ls', unless: 'folder/share' },
  { name: 'activity', title: 'Activity', icon: 'activity', View: Activity, needs: 'activity', isBesideBrand: true },
  { name: 'search', title: 'Search', icon: 'search', View: Search, needs: 'search' },
  { name: 'settings', title: 'Settings', icon: 'settings', View: Settings, needs: 'settings', isBesideBrand: true },
]

function Page({ isIn, refusal }) {
  const {
    names: [name = 'home', ...names],
    query,
  } = usePlace()
  const link = useLive((live) => live.link)
  const can = useCan()
  const views = allViews.filter(({ needs, unless }) => can?.(needs) && !can(unless))
  const view = views.find((listed) => listed.name === name) ?? views[0]
  useLayoutEffect(() => scrollTo(0, 0), [view])
  const [failure] = useErrorBoundary((error) => console.error(error))

  const isSignedOut = !isIn || link === 'refused'
  if (failure) return html`<${Outdated} />`
  if (isSignedOut && isDevicePage) return html`<${DeviceDoor} refusal=${refusal} />`
  if (isSignedOut) return html`<${SignedOut} refusal=${refusal} />`
  if (!view) return html`<main class="alone"><${Connection} /></main>`

  return html`<${Frame} views=${views} view=${view}><${view.View} names=${names} query=${query} /><//>`
}

/** Shown to a browser that is not signed in. */
const SignedOut = ({ refusal }) => html`
  <main class="alone">
    <img src="/page/icon.svg" alt="" width="56" height="56" />
    <h1>This page is private</h1>
    <p>${refusal ?? 'This browser is not signed in, or its session has expired.'}</p>
    <p>To sign in, run <code>potluck ui</code> in a terminal on the machine that runs potluck.</p>
  </main>
`

/** Shown when rendering throws, most likely because an updated peer sends data that this page does not understand. */
const Outdated = () => html`
  <main class="alone">
    <img src="/page/icon.svg" alt="" width="56" height="56" />
    <h1>This page is out of date</h1>
    <p>It cannot read the responses of potluck, which may have been updated.</p>
    <button class="main" onClick=${() => location.reload()}>Load the new page</button>
  </main>
`

// Stop the browser from leaving the page to open a file that is dropped outside a drop target. `dragenter` decides
// about a drop that comes right after the element under the pointer has changed.
for (const type of ['dragenter', 'dragover', 'drop']) {
  addEventListener(type, (event) => {
    if (event.dataTransfer.types.includes('Files')) event.preventDefault()
  })
}

async function enterOwner() {
  // A login link that is opened in this tab changes only the fragment, so reload to use it.
  addEventListener('hashchange', () => {
    if (keyInAddress()) location.reload()
  })

  const refusal = await enter().then(
    () => undefined,
    () => 'This link was already used, or has expired.',
  )
  return { isIn: pass() !== '', refusal }
}

const { isIn, refusal, device } = await (isDevicePage ? enterDevice() : enterOwner())
if (isIn) await watch(device)
showBidiControls()
render(html`<${Page} isIn=${isIn} refusal=${refusal} />`, document.getElementById('page'))
