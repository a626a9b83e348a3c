// Whether content is kept: its pin with the holders and the actions on it, or else the ways to keep it.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { useCan, useIsOpenPeer } from '../../live.js'
import { Act } from '../../parts/act.js'
import { useAnswer } from '../../parts/answer.js'
import { Message } from '../../parts/message.js'
import { say } from '../../parts/notice.js'
import { ask } from '../../peer.js'
import { to } from '../../place.js'
import { counted, momentText } from '../../words.js'
import { copiesState } from './copies.js'
import { CopiesDialog, LabelDialog, PublishDialog, RemoveDialog } from './pin-dialogs.js'
import { Unfinished } from './pins.js'
import { useMachineNames } from './providers.js'

/** @typedef {import('../../../../api/overview.ts').ContentRow} ContentRow */
/** @typedef {import('../../../../api/overview.ts').ContentPage} ContentPage */
/** @typedef {import('./item.js').Opened} Opened */

/** @param {string | undefined} cid */
export function usePin(cid) {
  /** @type {{ value?: ContentPage, error?: Error, isLoading: boolean }} */
  const { value, error, isLoading } = useAnswer(cid && 'content', { cid }, { isLive: true })
  const page = isLoading ? undefined : value
  return { page, error, pin: page?.pins[0] }
}

/**
 * `within` is the pin of the root, of which the content may be a part.
 * @param {{ cid: string, opened?: Opened, within?: ContentRow }} props
 */
export function Keeping({ cid, opened, within }) {
  const { page, pin, error } = usePin(cid)
  if (pin) return html`<${PinCard} pin=${pin} />`
  if (error) return html`<p class="banner care" role="alert"><${Message} text=${error.message} /></p>`
  if (!page || !opened) return undefined

  const ref = [opened.view.fixedRef, ...opened.path].join('/')
  const unfinished = page.unfinished?.filter((download) => download.cid === cid || download.ref === ref) ?? []
  if (unfinished.length > 0) return html`<${Unfinished} pins=${unfinished} />`

  return html`<${NotPinned} opened=${opened} reference=${ref} within=${within?.cid === cid ? undefined : within} />`
}

/** @param {{ opened: Opened, reference: string, within: ContentRow | undefined }} props */
function NotPinned({ opened: { view, path }, reference: ref, within }) {
  const isOpenPeer = useIsOpenPeer()
  const fromOutside = view.source === 'outside' && { public: true }
  const label = view.ipnsPath && path.length === 0 ? view.ipnsPath : undefined

  const pin = () => ask('pin/add', { ref, label, background: true, ...fromOutside })
  const followName = async () => {
    await ask('pin/add', { ref: [view.ipnsPath, ...path].join('/'), follow: true, ...fromOutside })
    say('The name is followed: each new version replaces this pin')
  }

  const effect = isOpenPeer
    ? 'A pin keeps it on this machine, and offers it to everybody.'
    : 'A pin keeps copies of it on your machines.'

  return html`
    <section class="card form" aria-label="Pin">
      <h2>${within ? `Part of the pin ${within.label ?? 'above'}` : 'Not pinned'}</h2>
      <p class="quiet">${within ? 'A pin of its own keeps it after that one is removed.' : effect}</p>
      <div class="buttons">
        <${Act} class=${within ? undefined : 'main'} run=${pin}>Pin<//>
        ${view.ipnsPath && html`<${Act} run=${followName}>Pin and follow the name<//>`}
      </div>
    </section>
  `
}

/** @param {{ pin: ContentRow }} props */
function PinCard({ pin }) {
  const can = useCan()
  const isOpenPeer = useIsOpenPeer()
  const [Shown, setShown] = useState(/** @type {Function | undefined} */ (undefined))
  const { tone, text } = copiesState(pin, { isOpenPeer })

  // A function that is passed to the setter would be called.
  const opener = (/** @type {Function} */ Dialog, /** @type {string} */ title) =>
    html`<button onClick=${() => setShown(() => Dialog)}>${title}</button>`
  const isInCluster = can('pin/restore')

  return html`
    <section class="card form" aria-label="Pin">
      <h2 class="pinned">Pinned <span class=${`state ${tone}`}>${text}</span></h2>
      ${isOpenPeer && html`<p class="quiet">This machine offers it to everybody.</p>`}
      ${pin.expires && html`<p class="quiet">The pin expires on ${momentText(pin.expires)}.</p>`}
      ${isInCluster && html`<${Holders} pin=${pin} />`}
      ${!isInCluster && pin.why && html`<p class="quiet"><${Message} text=${pin.why} /></p>`}
      ${isInCluster && html`<p class="quiet">${pin.public ? html`Published. <a href=${to('links')}>Links</a> shows who serves it.` : 'Not published.'}</p>`}
      <div class="buttons">
        ${opener(LabelDialog, 'Change the label')}
        ${isInCluster && opener(CopiesDialog, 'Change the copies')}
        ${isInCluster && !pin.public && can('publish') && opener(PublishDialog, 'Publish')}
        ${isInCluster && pin.public && can('unpublish') && html`<${Act} run=${() => unpublish(pin)}>Unpublish<//>`}
        <button class="danger" onClick=${() => setShown(() => RemoveDialog)}>Remove</button>
      </div>
    </section>
    ${Shown && html`<${Shown} pin=${pin} onClose=${() => setShown(undefined)} />`}
  `
}

/** @param {ContentRow} pin */
async function unpublish({ cid }) {
  const { note } = await ask('unpublish', { cid })
  say(note ?? 'It is no longer published. Those who have fetched it can keep it.')
}

const placeTexts = {
  held: 'has a copy',
  fetching: 'is fetching its copy',
  asked: 'was asked for a copy',
  full: 'has no room',
  away: 'is offline',
  failing: 'cannot prove its copy',
}

/** @param {{ pin: ContentRow }} props */
function Holders({ pin: { places = [], copies, why, onlyHere } }) {
  const machineName = useMachineNames()

  return html`
    ${onlyHere && html`<p>The only known copy is on this machine.</p>`}
    <ul class="findings" aria-label="Holders">
      ${places.map(({ peerId, state }) => html`<li key=${peerId}><bdi>${machineName(peerId) ?? 'A former member'}</bdi> ${placeTexts[state]}</li>`)}
    </ul>
    <p class="quiet"><${Message} text=${why ?? `${counted(copies, 'copy is', 'copies are')} wanted`} /></p>
  `
}
