// Adding content: the buttons that choose files, the question before anything is stored, and the progress with the CIDs.
import { html } from 'htm/preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { useIsHub, useIsOpenPeer } from '../../live.js'
import { Copy } from '../../parts/copy.js'
import { Dialog } from '../../parts/dialog.js'
import { Field, Form, Option } from '../../parts/fields.js'
import { Icon } from '../../parts/icon.js'
import { Message } from '../../parts/message.js'
import { chosenFiles } from '../../uploads.js'
import { counted, sizeText } from '../../words.js'
import { add, dismiss, isPending, offer, retry, useAdding } from './add-queue.js'
import { additionsOf, directoryOf } from './additions.js'
import { addressOfRef } from './addresses.js'

/** @typedef {import('./additions.js').Addition} Addition */
/** @typedef {import('./additions.js').Chosen} Chosen */
/** @typedef {import('./add-queue.js').Job} Job */

const listedMax = 100
const resultsShownMax = 10

/** @type {<T>(items: T[], amountOf: (item: T) => number) => number} */
const sum = (items, amountOf) => items.reduce((total, item) => total + amountOf(item), 0)

export function AddButtons() {
  const { chosen } = useAdding()
  const files = useRef(/** @type {HTMLInputElement | null} */ (null))
  const directory = useRef(/** @type {HTMLInputElement | null} */ (null))

  const onChange = (/** @type {{ target: HTMLInputElement }} */ { target }) => {
    if (target.files?.length) offer(chosenFiles(target.files))
    // Without this, choosing the same files again would be no change.
    target.value = ''
  }

  return html`
    <div class="buttons">
      <button class="main" onClick=${() => files.current?.click()}><${Icon} name="plus" />Add files</button>
      <button onClick=${() => directory.current?.click()}><${Icon} name="newFolder" />Add a directory</button>
      <input ref=${files} hidden type="file" multiple onChange=${onChange} />
      <input ref=${directory} hidden type="file" webkitdirectory onChange=${onChange} />
    </div>
    ${chosen && html`<${AddDialog} chosen=${chosen} />`}
  `
}

/**
 * Finds out what would be added: as one directory, or as one pin for each chosen file and directory.
 * @param {Chosen[]} chosen
 * @param {boolean} isWrapped
 */
function useAdditions(chosen, isWrapped) {
  const [state, setState] = useState(/** @type {{ additions?: Addition[], error?: Error }} */ ({}))

  // A layout effect, so that the plan for the earlier choice cannot be confirmed after the choice has changed.
  useLayoutEffect(() => {
    let isCurrent = true
    setState({})

    const planning = isWrapped ? directoryOf('', chosen).then((directory) => [directory]) : additionsOf(chosen)
    planning.then(
      (additions) => isCurrent && setState({ additions }),
      (error) => isCurrent && setState({ error }),
    )
    return () => {
      isCurrent = false
    }
  }, [chosen, isWrapped])

  return state
}

/** @param {{ chosen: Chosen[] }} props */
function AddDialog({ chosen }) {
  const isOpenPeer = useIsOpenPeer()
  const [isWrapped, setWrapped] = useState(false)
  const [label, setLabel] = useState('files')
  const { additions, error } = useAdditions(chosen, isWrapped)

  const isPicked = chosen.some(({ file }) => file?.webkitRelativePath) && !chosen.some(({ file }) => !file)
  const tops = new Set(chosen.map(({ path }) => path.split('/')[0]))
  const title = `Add ${tops.size === 1 ? [...tops][0] : counted(tops.size, 'item')}`
  const confirm = () =>
    add((additions ?? []).map((addition) => (isWrapped ? { ...addition, label: label.trim() || 'files' } : addition)))

  return html`
    <${Dialog} title=${title} onClose=${() => offer(undefined)}>
      <${Form}>
        ${error && html`<p class="wrong" role="alert"><${Message} text=${error.message} /></p>`}
        ${!error && !additions && html`<p class="quiet" role="status">Checking the files …</p>`}
        ${additions && html`<${Plan} additions=${additions} />`}
        ${tops.size > 1 && html`<${Option} label="Put them into one directory" hint="Otherwise each gets a CID of its own." checked=${isWrapped} onChange=${setWrapped} />`}
        ${isWrapped && html`<${Field} label="Label" value=${label} onChange=${setLabel} />`}
        ${isPicked && html`<p class="quiet">A browser's picker skips empty directories. Dropping the directory here keeps them.</p>`}
        <${Audience} />
        <div class="buttons"><button class="main" disabled=${!additions} onClick=${confirm}>${isOpenPeer ? 'Add and make public' : 'Add'}</button></div>
      <//>
    <//>
  `
}

function Audience() {
  const isOpenPeer = useIsOpenPeer()
  const isHub = useIsHub()

  if (isOpenPeer)
    return html`<p class="banner care">This will be public. Anyone can fetch it, and keep it even after you remove it.</p>`
  if (isHub)
    return html`<p class="banner care">It stays on this hub. The machines of your cluster cannot read it, and keep no copy.</p>`
  return html`<p class="quiet">All members of your cluster can read it. It is not encrypted like a private folder.</p>`
}

/** @param {{ additions: Addition[] }} props */
function Plan({ additions }) {
  const leftOut = additions.flatMap(({ label, leftOut }) => leftOut.map((path) => (label ? `${label}/${path}` : path)))
  // Like `add`, the page takes a hidden file that the user has chosen by itself.
  const hidden = additions.filter(({ label }) => label.startsWith('.')).map(({ label }) => label)

  return html`
    <p role="status">${counted(
      sum(additions, ({ files }) => files),
      'file',
    )}, ${sizeText(sum(additions, ({ bytes }) => bytes))}</p>
    ${additions.some(({ mayBePrivate }) => mayBePrivate) && html`<p class="banner care">A private folder, or a directory in one, has this name. If this is it, adding stores its files unencrypted.</p>`}
    ${hidden.length > 0 && html`<p class="banner care">Hidden, but added because you chose it: ${hidden.slice(0, listedMax).join(', ')}</p>`}
    ${
      leftOut.length > 0 &&
      html`<details class="extras">
        <summary>${counted(leftOut.length, 'hidden, ignored or private item is', 'hidden, ignored or private items are')} left out</summary>
        <ul class="findings">${leftOut.slice(0, listedMax).map((path) => html`<li><bdi>${path}</bdi></li>`)}</ul>
      </details>`
    }
  `
}

export function AddProgress() {
  const { jobs } = useAdding()
  if (jobs.length === 0) return undefined

  const pending = jobs.filter(isPending)
  const failed = jobs.filter(({ failure }) => failure !== undefined)
  const added = jobs.filter(({ cid }) => cid !== undefined)
  const isOver = pending.length === 0

  const total = sum(jobs, ({ bytes }) => bytes)
  const sent = sum(jobs, ({ bytes, share }) => bytes * share)
  const newCount = added.filter(({ pinnedAs }) => pinnedAs === undefined).length
  const outcome = newCount === 0 ? 'Nothing was added' : `${counted(newCount, 'item')} added`

  return html`
    <section class="card form adding" aria-label="Adding">
      <header>
        <strong class="cut" role="status">${isOver ? outcome : `Adding ${pending[0]?.label}`}</strong>
        ${!isOver && html`<span class="quiet size">${sizeText(sent)} of ${sizeText(total)}</span>`}
        <button class="bare" aria-label=${isOver ? 'Dismiss' : 'Stop adding'} onClick=${dismiss}><${Icon} name="close" size=${16} /></button>
      </header>
      ${!isOver && html`<progress aria-label="Sent" max=${total || 1} value=${sent}></progress>`}
      ${added.slice(-resultsShownMax).map(resultOf)}
      ${failed.slice(0, resultsShownMax).map(failureOf)}
      ${failed.length > 0 && html`<div class="buttons"><button onClick=${retry}>Try ${counted(failed.length, 'item')} again</button></div>`}
    </section>
  `
}

/** @param {Job} job */
const resultOf = ({ label, cid = '', pinnedAs }) => html`
  <div><a href=${addressOfRef(cid)}>${label}</a><${Copy} text=${cid} what=${`CID of ${label}`} /></div>
  ${pinnedAs !== undefined && html`<p class="quiet">Already pinned as “<bdi>${pinnedAs}</bdi>”.</p>`}
`

/** @param {Job} job */
const failureOf = ({ label, failure = '' }) => html`
  <p class="wrong" role="alert"><bdi>${label}</bdi> was not added. <${Message} text=${failure} /></p>
`
