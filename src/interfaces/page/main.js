// The page of a running peer, as people see it in a browser. Nothing is built: the browser loads these files as they are.
//
// How a view is made: a file in `views/` exports a component; a row in `views` below gives it a name, which is the first part of its
// address (`#/folders`), a title and an icon. Live data comes from `useLive` (live.js), everything else from `ask` and `follow`
// (peer.js), which run the same operations as commands do: what is missing there is declared in src/api first. Figures become words in
// words.js, what several views show is in `parts/`, and colours and distances are variables at the top of style.css. Text goes
// into templates as it is: whatever it holds, it is shown and never run.
import { html, render } from 'htm/preact'
import { useEffect, useErrorBoundary } from 'preact/hooks'
import { DeviceDoor, enterDevice } from './device-door.js'
import { useLive, watch } from './live.js'
import { Frame } from './parts/frame.js'
import { enter, isDevicePage, pass } from './peer.js'
import { usePlace } from './place.js'
import { Activity } from './views/activity.js'
import { Devices } from './views/devices.js'
import { Folders } from './views/folders.js'
import { Home } from './views/home.js'
import { Links } from './views/links.js'
import { Machines } from './views/machines.js'
import { Search } from './views/search.js'
import { Settings } from './views/settings.js'
import { showBidiControls } from './visible-text.js'

/** In the order in which people see them. A view gets the rest of the address as `names`, and what stands behind `?` as `query`. */
const allViews = [
  { name: 'home', title: 'Home', icon: 'home', View: Home },
  { name: 'folders', title: 'Folders', icon: 'folder', View: Folders, isForDevices: true },
  { name: 'links', title: 'Links', icon: 'link', View: Links },
  { name: 'machines', title: 'Machines', icon: 'machine', View: Machines },
  { name: 'devices', title: 'Devices', icon: 'phone', View: Devices },
  { name: 'activity', title: 'Activity', icon: 'activity', View: Activity },
  { name: 'search', title: 'Search', icon: 'search', View: Search, isForDevices: true },
  { name: 'settings', title: 'Settings', icon: 'settings', View: Settings, isBesideBrand: true },
]
const views = allViews.filter(({ isForDevices }) => isForDevices || !isDevicePage)

function Page({ isIn, refusal }) {
  const {
    names: [name = 'home', ...names],
    query,
  } = usePlace()
  const link = useLive((live) => live.link)
  const view = views.find((one) => one.name === name) ?? views[0]
  useEffect(() => scrollTo(0, 0), [view])
  const [failure] = useErrorBoundary((error) => console.error(error))
  if (failure) return html`<${Unfit} />`
  if (isDevicePage && (!isIn || link === 'refused')) return html`<${DeviceDoor} refusal=${refusal} />`
  if (!isIn || link === 'refused') return html`<${Door} refusal=${refusal} />`
  return html`<${Frame} views=${views} view=${view}><${view.View} names=${names} query=${query} /><//>`
}

/** What somebody sees whom the peer does not know. */
const Door = ({ refusal }) => html`
  <main class="alone">
    <img src="/page/icon.svg" alt="" width="56" height="56" />
    <h1>This page is private</h1>
    <p>${refusal ?? 'This browser is not signed in, or its session has expired.'}</p>
    <p>Type <code>potluck ui</code> in a terminal on this machine, and it opens here.</p>
  </main>
`

/** Most likely the peer is another release now, and says what this page does not know. */
const Unfit = () => html`
  <main class="alone">
    <img src="/page/icon.svg" alt="" width="56" height="56" />
    <h1>This page is out of date</h1>
    <p>It cannot read the responses of potluck, which may have been updated.</p>
    <button class="main" onClick=${() => location.reload()}>Load the new page</button>
  </main>
`

// A browser would leave the page and open what is dropped where nothing takes it.
for (const type of ['dragover', 'drop'])
  addEventListener(type, (event) => event.dataTransfer.types.includes('Files') && event.preventDefault())

async function enterOwner() {
  const refusal = await enter().then(
    () => undefined,
    () => 'This link was used before, or is too old.',
  )
  return { isIn: pass() !== '', refusal }
}

const { isIn, refusal, device } = await (isDevicePage ? enterDevice() : enterOwner())
if (isIn) watch(device)
showBidiControls()
render(html`<${Page} isIn=${isIn} refusal=${refusal} />`, document.getElementById('page'))
