// Recovery kits: the list, and making, printing and revoking one. Paired devices have neither this view nor its operations.
// A new key exists only in this view's state.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { Act } from '../parts/act.js'
import { useAnswer } from '../parts/answer.js'
import { Dialog } from '../parts/dialog.js'
import { say } from '../parts/notice.js'
import { ask } from '../peer.js'
import { sentence } from '../words.js'
import { useNames } from './folder-private.js'
import { CheckKitDialog, RestoreKitDialog } from './kit-dialogs.js'
import { NewKit } from './new-kit.js'

/** @typedef {import('../../../api/kits.ts').KitInfo} KitInfo */
/** @typedef {import('../../../api/kits.ts').KitCreated} KitCreated */

const states = { active: ['well', 'Active'], unconfirmed: ['care', 'Gets no new keys'], revoked: ['calm', 'Revoked'] }
const changes = {
  revoke: {
    action: 'Revoke',
    effect: 'Your machines refuse this kit from then on, and it gets no new keys. This cannot be undone.',
  },
  confirm: {
    action: 'Confirm',
    effect:
      'Do this only if you have this kit and nobody else does. It will open every private folder of this machine.',
  },
}

export function Kits() {
  /** @type {ReturnType<typeof useAnswer<KitInfo[]>>} */
  const { value: kits = [], error, reload } = useAnswer('kit/ls', {}, { isLive: true })
  const [createdKit, setCreatedKit] = useState(/** @type {KitCreated | undefined} */ (undefined))
  const [dialog, show] = useState('')
  const names = useNames()

  const create = async () => setCreatedKit(await ask('kit/create', { preview: true }))
  const close = () => {
    setCreatedKit(undefined)
    show('')
    reload()
  }

  if (createdKit)
    return html`<header class="title"><h1>Print this kit now</h1></header><${NewKit} kit=${createdKit} names=${names} onDone=${close} />`
  return html`
    <header class="title">
      <h1>Recovery kits</h1>
      <div class="buttons">
        <${Act} class="main" run=${create}>Create a kit<//>
        <button onClick=${() => show('check')}>Check a kit</button>
        <button onClick=${() => show('restore')}>Restore from a kit</button>
      </div>
    </header>
    <p class="hint">
      A kit is one printed page that brings back your private folders if all your machines are lost. Create it after your friend has
      joined, because it contains that machine's address, and check it once a year.
    </p>
    ${error && html`<p class="wrong" role="alert">${sentence(error.message)}</p>`}
    ${kits.length > 0 && html`<ul class="card rows list kits">${kits.map((kit) => html`<${Row} key=${kit.id} kit=${kit} onChanged=${reload} />`)}</ul>`}
    ${dialog === 'check' && html`<${CheckKitDialog} onClose=${close} />`}
    ${dialog === 'restore' && html`<${RestoreKitDialog} onDone=${close} onClose=${close} />`}`
}

/** @param {{ kit: KitInfo, onChanged: () => void }} props */
function Row({ kit: { id, state, machine, maker, created, folders, unstored }, onChanged }) {
  const [verb, choose] = useState(/** @type {keyof typeof changes | undefined} */ (undefined))
  const names = useNames()

  const [tone, label] = unstored && state === 'active' ? ['care', 'Not marked as stored'] : states[state]

  const opensText = folders.length > 0 && `; opens ${folders.join(', ')}`
  const change = async () => {
    const { unreached } = await ask(`kit/${verb}`, { id })
    if (unreached.length > 0) say(`This applies on ${names(unreached)} only after the next connection`)
    choose(undefined)
    onChanged()
  }

  return html`
    <li>
      <div>
        <span class="name">${id}<small>Made on ${machine ?? maker}, ${created.slice(0, 10)}${opensText}</small></span>
        <span class=${`state ${tone}`}>${label}</span>
        ${(state === 'unconfirmed' || unstored) && html`<button onClick=${() => choose('confirm')}>Confirm</button>`}
        ${state !== 'revoked' && html`<button onClick=${() => choose('revoke')}>Revoke</button>`}
      </div>
      ${
        verb &&
        html`<${Dialog} title=${`${changes[verb].action} the kit ${id}?`} onClose=${() => choose(undefined)}>
          <p>${changes[verb].effect}</p>
          <div class="buttons"><${Act} class="danger" run=${change}>${changes[verb].action} it<//></div>
        <//>`
      }
    </li>`
}
