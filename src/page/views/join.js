// The form that joins a cluster, in the first-run guide and among the machines. Before anything is sent, it says what of this
// machine the members will see.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { Act } from '../parts/act.js'
import { useAnswer } from '../parts/answer.js'
import { Field, Form } from '../parts/fields.js'
import { say } from '../parts/notice.js'
import { ask } from '../peer.js'
import { counted } from '../words.js'

/** No invite with a rendezvous is shorter. */
const lineLeast = 200

/** @param {{ onJoined: () => unknown, onTried?: () => void, children?: unknown }} props */
export function JoinForm({ onJoined, onTried, children }) {
  const [line, setLine] = useState('')
  /** @type {ReturnType<typeof useAnswer<import('../../api/cluster.ts').Visible>>} */
  const { value: visible } = useAnswer('join/preview', {})
  /** @type {ReturnType<typeof useAnswer<import('../../api/cluster.ts').JoinPreview>>} */
  const { value: preview, isLoading } = useAnswer('join/preview', line.length > lineLeast ? { line } : {})
  const join = async () => {
    /** @type {import('../../api/cluster.ts').Joined} */
    const { renamed = [] } = await ask('join', { line }).finally(onTried)
    if (renamed.length > 0)
      say(renamed.map(({ from, to }) => `The cluster has another ${from}, so yours is now ${to}.`).join(' '))
    return onJoined()
  }
  return html`
    <${Form}>
      <${Field} label="Invite" hint="On your other machine, open Machines and choose “Add a machine”." placeholder="potluck join …" isLong value=${line} onChange=${setLine} />
      ${visible && html`<${BroughtAlong} ...${visible} />`}
      ${preview?.disclosure && html`<p class="banner care">Joining turns on the rendezvous, which connects homes without an open port: ${preview.disclosure}.</p>`}
      <${Act} class="main" disabled=${line.trim() === '' || isLoading} run=${join}>Join<//>
      ${children}
    <//>`
}

/** @param {import('../../api/cluster.ts').Visible} props */
function BroughtAlong({ folders, pins, names, keys }) {
  const counts = Object.entries({ pin: pins, name: names, 'access key': keys }).filter(([, number]) => number > 0)
  const things = [...folders, ...counts.map(([what, number]) => counted(number, what))]
  if (things.length === 0) return null
  return html`<p class="banner care">
    Every member of that cluster will be able to read and change <bdi>${things.join(', ')}</bdi>, with earlier versions.
    ${folders.length > 0 && ' A folder whose name the cluster uses stays apart under a new name.'}
  </p>`
}
