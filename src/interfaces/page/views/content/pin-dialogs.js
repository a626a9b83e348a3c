// The dialogs that change a pin's label or copies, publish it or remove it. Each says beforehand what cannot be undone,
// and stays open if the peer refuses.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { useCan } from '../../live.js'
import { Act } from '../../parts/act.js'
import { useAnswer } from '../../parts/answer.js'
import { Dialog } from '../../parts/dialog.js'
import { Field, Form, Option } from '../../parts/fields.js'
import { Message } from '../../parts/message.js'
import { say } from '../../parts/notice.js'
import { AdminOnly, useRole } from '../../parts/roles.js'
import { ask } from '../../peer.js'
import { go, to } from '../../place.js'
import { counted, sentence } from '../../words.js'
import { LinkContents } from '../link-contents.js'

/** @typedef {import('../../../../api/publishing.ts').Published} Published */
/** @typedef {{ pin: import('../../../../api/overview.ts').ContentRow, onClose: () => void }} Props */

/** @param {Props} props */
export function LabelDialog({ pin, onClose }) {
  const [label, setLabel] = useState(pin.label ?? '')
  const save = () => ask('pin/set', { ref: pin.cid, label: label.trim() }).then(onClose)

  return html`
    <${Dialog} title="Change the label" onClose=${onClose}>
      <${Form}>
        <${Field} label="Label" hint="The CID stays the same." autofocus value=${label} onChange=${setLabel} />
        <div class="buttons"><${Act} class="main" run=${save}>Save<//></div>
      <//>
    <//>
  `
}

/** @param {Props} props */
export function CopiesDialog({ pin, onClose }) {
  const [typed, setTyped] = useState(String(pin.copies))
  const copies = Number(typed)
  const isLower = copies >= 1 && copies < pin.copies
  const { isAdmin } = useRole()

  const save = async () => {
    if (!Number.isInteger(copies) || copies < 1) throw new Error('type a whole number, at least 1')

    const { notes } = await ask('pin/set', { ref: pin.cid, copies, lower: isLower })
    for (const note of notes) say(sentence(note))
    onClose()
  }

  return html`
    <${Dialog} title="Change the copies" onClose=${onClose}>
      <${Form}>
        <${Field} label="Copies" inputmode="numeric" autofocus value=${typed} onChange=${setTyped} />
        ${isLower && html`<${AdminOnly} action="lower the copies" />`}
        ${isLower && isAdmin && html`<p class="banner care">The other copies are released.${copies === 1 && ' One copy is lost with its machine.'}</p>`}
        <div class="buttons"><${Act} class=${isLower ? 'danger' : 'main'} disabled=${isLower && !isAdmin} run=${save}>${isLower ? 'Lower the copies' : 'Save'}<//></div>
      <//>
    <//>
  `
}

/** @param {Props} props */
export function PublishDialog({ pin, onClose }) {
  /** @type {{ value?: Published, error?: Error }} */
  const { value: preview, error } = useAnswer('publish', { ref: pin.cid, dryRun: true })
  const [obstacle, setObstacle] = useState('')
  const name = pin.label ?? 'this pin'

  const publish = async () => {
    const { note } = await ask('publish', { ref: pin.cid, ifCid: preview?.cid })
    if (note) setObstacle(note)
    else onClose()
  }

  if (obstacle)
    return html`
      <${Dialog} title="Published, but others may not get it yet" onClose=${onClose}>
        <p role="status"><${Message} text=${obstacle} /></p>
        <p>The settings for publishing are also in <a href=${to('settings')}>Settings</a>, under “All other settings”.</p>
      <//>
    `

  return html`
    <${Dialog} title=${`Publish ${name}?`} onClose=${onClose}>
      <p>Anyone in the open IPFS network may then fetch it, and keep it even after you unpublish it.</p>
      ${error && html`<p class="wrong" role="alert"><${Message} text=${error.message} /></p>`}
      ${!error && !preview && html`<p class="quiet" role="status">Checking what it contains …</p>`}
      ${preview?.contents && html`<${LinkContents} contents=${preview.contents} />`}
      ${preview && html`<div class="buttons"><${Act} class="danger" run=${publish}>Publish to everybody<//></div>`}
    <//>
  `
}

/** @param {Props} props */
export function RemoveDialog({ pin, onClose }) {
  const hasTrash = useCan()('pin/restore')
  const name = pin.label ?? 'this pin'

  // A link keeps its content, and goes on showing it after the pin has ended.
  /** @type {{ value?: import('../../../../api/links.ts').LinkInfo[], error?: Error, isLoading: boolean }} */
  const { value: allLinks = [], error, isLoading } = useAnswer('link/ls')
  const links = allLinks.filter(({ ref }) => ref.split('/').includes(pin.cid))
  const [revokes, setRevokes] = useState(true)

  /** @type {{ value?: import('../../../../api/tickets.ts').FollowInfo[], isLoading: boolean }} */
  const { value: allFollows = [], isLoading: isLoadingFollows } = useAnswer('follow/ls')
  const follows = allFollows.filter((follow) => follow.name !== undefined && follow.cid === pin.cid)
  const action = hasTrash ? 'Move to the trash' : 'Remove for good'

  const remove = async () => {
    const { final, note } = await ask('pin/rm', { ref: pin.cid }).catch((error) => explainNamed(error, pin))
    if (follows.length > 0) await stopFollowing(follows, pin)
    if (revokes) for (const { url } of links) await ask('link/rm', { link: url })

    const undo = { text: 'Undo', run: () => ask('pin/restore', { ref: pin.cid }) }
    say(note && follows.length === 0 ? sentence(note) : `Removed ${name}`, final ? {} : { action: undo })
    go(to('content'))
  }

  const effect = hasTrash
    ? 'It goes to the trash on all your machines, from which you can restore it for 7 days. Links that another machine has made go on showing it.'
    : 'This machine has no trash. Unless another peer has pinned the content, it is lost for good.'

  return html`
    <${Dialog} title=${`Remove ${name}?`} onClose=${onClose}>
      ${follows.length > 0 && followNotice(follows)}
      <p>${effect}</p>
      ${error && html`<p class="wrong" role="alert">A link may go on showing it, since the links cannot be listed. <${Message} text=${error.message} /></p>`}
      ${links.length > 0 && html`<${Option} label=${`Revoke its ${counted(links.length, 'link')}`} hint="Otherwise visitors can still download it." checked=${revokes} onChange=${setRevokes} />`}
      <div class="buttons"><${Act} class="danger" disabled=${isLoading || isLoadingFollows} run=${remove}>${follows.length > 0 ? 'Stop following and remove' : action}<//></div>
    <//>
  `
}

/**
 * Runs after the removal, which may be refused. A follow may have pinned the content again by then.
 * @type {(follows: { path: string }[], pin: Props['pin']) => Promise<void>}
 */
async function stopFollowing(follows, { cid }) {
  for (const { path } of follows) await ask('follow/rm', { path })

  const { total } = await ask('content', { cid })
  if (total > 0) await ask('pin/rm', { ref: cid })
}

/** @param {{ path: string }[]} follows */
const followNotice = (follows) => html`
  <p class="banner care">This is the current version of a followed name. Following ends too, so that it is not pinned again:</p>
  <ul class="findings">${follows.map(({ path }) => html`<li class="key">${path}</li>`)}</ul>
`

/** @type {(error: Error & { code?: string }, pin: Props['pin']) => never} */
function explainNamed(error, pin) {
  const isOfPublication = pin.public && pin.places !== undefined
  if (error.code !== 'STILL_NAMED' || isOfPublication) throw error

  throw new Error('a name or an IPNS key points to it. Move or remove that first, under “Names”')
}
