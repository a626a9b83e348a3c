// The form that joins a cluster, in the first-run guide and in the Machines view. Before joining, it lists the content
// of this machine that the members will be able to read, and waits for the user's consent.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { useIsOpenPeer } from '../live.js'
import { Act } from '../parts/act.js'
import { useAnswer } from '../parts/answer.js'
import { EndsAtLogout } from '../parts/autostart.js'
import { Dialog } from '../parts/dialog.js'
import { Field, Form, Option } from '../parts/fields.js'
import { say, sayWrong } from '../parts/notice.js'
import { ask } from '../peer.js'
import { counted } from '../words.js'

/**
 * The invite is sent for a preview only if it has more characters than this. Every invite with a role does, and so
 * does every invite with a rendezvous.
 */
const previewLengthMin = 100

/** @param {{ onClose: () => void }} props */
export const JoinDialog = ({ onClose }) =>
  html`<${Dialog} title="Join a cluster" onClose=${onClose}><${JoinForm} isInUse onJoined=${onClose} /><//>`

/** @param {{ onJoined: () => unknown, onTried?: () => void, isInUse?: boolean, children?: unknown }} props */
export function JoinForm({ onJoined, onTried, isInUse, children }) {
  const [line, setLine] = useState('')
  /** @type {ReturnType<typeof useAnswer<import('../../../api/cluster.ts').Visible>>} */
  const { value: visible } = useAnswer('join/preview', {})
  /** @type {ReturnType<typeof useAnswer<import('../../../api/cluster.ts').JoinPreview>>} */
  const { value: preview, isLoading } = useAnswer('join/preview', line.length > previewLengthMin ? { line } : {})
  const isOpenPeer = useIsOpenPeer()
  const [agreesToLeave, setAgreesToLeave] = useState(false)
  const [isAgreed, setAgreed] = useState(false)
  const [secondHome, setSecondHome] = useState(
    /** @type {import('../../../api/setup.ts').SetupResult | undefined} */ (undefined),
  )
  if (secondHome) return html`<${SecondHome} ...${secondHome} />`

  // A storage invite from another cluster, while this machine is in use: the friend's copies get a second home
  // directory.
  const isForFriend = isInUse && preview?.storage && preview.origin === 'other'
  const join = () => (isForFriend ? keepFriendsCopies() : joinCluster())

  const isOwnCluster = preview?.origin === 'own' || preview?.origin === 'outdated'
  const things = visible && !isForFriend && !isOwnCluster ? thingsIn(visible) : []
  const leavesOpenNetwork = isOpenPeer && !isForFriend
  const hasConsent = (things.length === 0 || isAgreed) && (!leavesOpenNetwork || agreesToLeave)
  const mayJoin = visible !== undefined && !isLoading && hasConsent

  const keepFriendsCopies = async () => {
    const result = await ask('setup/apply', { invite: line })
    if (result.unconfirmed)
      say("No member answers, and the invite was not used. Try again while your friend's machine is on.")
    return result.second ? setSecondHome(result) : onJoined()
  }

  const joinCluster = async () => {
    /** @type {import('../../../api/cluster.ts').Joined} */
    const { renamed = [], warning } = await ask('join', { line }).finally(onTried)
    if (warning) sayWrong({ message: warning })
    const renamings = renamed.map(({ from, to }) => `The cluster has another ${from}, so yours is now ${to}.`)
    if (renamings.length > 0) say(renamings.join(' '))
    return onJoined()
  }

  return html`
    <${Form}>
      <${Field}
        label="Invite"
        hint="On your other machine, open Machines and choose “Add a machine”."
        placeholder="potluck join …"
        isLong
        value=${line}
        onChange=${setLine}
      />
      ${isForFriend && html`<p class="banner">This invite is for keeping a friend's encrypted copies, up to 100 GB. They get a second home directory with its own service, and your own cluster stays as it is.</p>`}
      ${leavesOpenNetwork && html`<${LeavesOpenNetwork} checked=${agreesToLeave} onChange=${setAgreesToLeave} />`}
      ${things.length > 0 && html`<${BroughtAlong} things=${things} hasFolders=${Boolean(visible?.folders.length)} />`}
      ${things.length > 0 && html`<${Option} label="Share all of that with the cluster" checked=${isAgreed} onChange=${setAgreed} />`}
      ${preview?.disclosure && html`<p class="banner care">Joining turns on the rendezvous, which connects houses without an open port: ${preview.disclosure}.</p>`}
      <${Act} class="main" disabled=${line.trim() === '' || !mayJoin} run=${join}>Join<//>
      ${children}
    <//>`
}

/** @param {{ checked: boolean, onChange: (checked: boolean) => void }} props */
const LeavesOpenNetwork = ({ checked, onChange }) => html`
  <p class="banner care">
    This peer then leaves the open network for good. Strangers can no longer fetch its pins from it, and it stops announcing them and its IPNS names.
  </p>
  <${Option} label="Leave the open network" checked=${checked} onChange=${onChange} />`

/** @param {import('../../../api/setup.ts').SetupResult} props */
const SecondHome = ({ home, service }) => html`
  <p role="status" class="wraps">Your friend's copies go to <bdi>${home}</bdi>. <code>potluck ui</code> with that directory as <code>--home</code> opens its page.</p>
  ${!service && html`<p class="banner care">No service was installed. Your friend's copies are updated and available only while <code>potluck start</code> runs with that <code>--home</code>.</p>`}
  ${service?.starts === 'session' && html`<${EndsAtLogout} />`}`

/** @param {import('../../../api/cluster.ts').Visible} visible */
function thingsIn({ folders, pins, names, keys }) {
  const counts = Object.entries({ pin: pins, name: names, 'access key': keys }).filter(([, number]) => number > 0)
  return [...folders, ...counts.map(([what, number]) => counted(number, what))]
}

/** @param {{ things: string[], hasFolders: boolean }} props */
function BroughtAlong({ things, hasFolders }) {
  return html`<p class="banner care">
    Every member of that cluster will be able to read and change <bdi>${things.join(', ')}</bdi>, with earlier versions.
    ${hasFolders && ' If the cluster has a folder with the same name, yours is renamed.'}
  </p>`
}
