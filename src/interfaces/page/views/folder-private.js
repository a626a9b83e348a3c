// The labels by which all views show whether a folder is private and so goes to storage machines, and the dialog that
// makes a plain folder private after listing the consequences.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { useLive } from '../live.js'
import { Act } from '../parts/act.js'
import { useAnswer } from '../parts/answer.js'
import { Dialog } from '../parts/dialog.js'
import { nameOf } from '../parts/members.js'
import { ask } from '../peer.js'
import { sentence } from '../words.js'
import { SpareKeyDialog } from './new-kit.js'

/** @typedef {import('../../../api/cluster.ts').MemberInfo} MemberInfo */
/** @typedef {import('../../../api/folder-conversion.ts').Converted} Converted */

/** @returns {MemberInfo[]} */
const useMembers = () => useLive((/** @type {{ members?: MemberInfo[] }} */ live) => live.members) ?? []

export function useNames() {
  const members = useMembers()
  const nameFor = (/** @type {string} */ peerId) => {
    const member = members.find((candidate) => candidate.peerId === peerId)
    return nameOf(member ?? { name: undefined, peerId })
  }

  return (/** @type {readonly string[]} */ peers) => peers.map(nameFor).join(', ')
}

/** Returns a function that labels a folder as private or not. Without storage machines, plain folders get no label. */
export function useKindText() {
  const hasStorage = useHasStorage()
  return (/** @type {boolean | undefined} */ isPrivate) => {
    if (!hasStorage) return isPrivate ? 'Private' : ''
    return isPrivate ? 'Private, goes to storage machines' : 'Not private, stays off storage machines'
  }
}

export const useHasStorage = () => useMembers().some(({ role, state }) => role === 'storage' && state !== 'left')

/** @param {{ converting: NonNullable<import('../../../api/folders.ts').FolderInfo['converting']> }} props */
export function Converting({ converting: { waitingFor, peers = [], why } }) {
  const names = useNames()
  const texts = {
    access:
      'This folder was made private, and waits for its keys. If they do not come, grant access on a machine that reads it.',
    move: 'This folder is being made private.',
    copies: 'Its unencrypted copies stay until the encrypted ones are proven.',
    lost: 'Its unencrypted copies stay until the files and versions that cannot be read are found, purged or expired.',
    machines: `Its unencrypted copies stay while potluck waits for ${names(peers)}.`,
  }
  return html`<p class=${`banner ${why ? 'care' : ''}`} role="status">${texts[waitingFor]} ${why && sentence(why)}</p>`
}

/** @param {{ name: string, onClose: () => void }} props */
export function MakePrivateDialog({ name, onClose }) {
  /** @type {ReturnType<typeof useAnswer<{ conversion: Converted }>>} */
  const { value, error } = useAnswer('folder/set', { name, private: true, dryRun: true })
  const [isDone, setDone] = useState(false)
  const names = useNames()

  if (isDone) return html`<${SpareKeyDialog} name=${name} names=${names} onClose=${onClose} />`

  const { readers = [], affected = [] } = value?.conversion ?? {}
  const convert = async () => {
    await ask('folder/set', { name, private: true, yes: affected.length > 0 })
    setDone(true)
  }

  return html`
    <${Dialog} title=${`Make ${name} private?`} onClose=${onClose}>
      <p>
        The folder is encrypted with its versions and snapshots, and can then go to storage machines, such as one at a friend's house. Its
        files stay where they are. This cannot be undone.
      </p>
      ${error && html`<p class="wrong" role="alert">${sentence(error.message)}</p>`}
      ${value && html`<p>These machines will be able to read it: ${names(readers)}. They have already seen it unencrypted, which cannot be taken back.</p>`}
      ${value && html`<${Consequences} ...${value.conversion} />`}
      <div class="buttons">
        <${Act} class="main" disabled=${!value} run=${convert}>Make it private<//>
        <button onClick=${onClose}>Cancel</button>
      </div>
      <p class="quiet">This machine needs room for a second copy for a while. Keep the page open until it is done.</p>
    <//>
  `
}

/** @param {Converted} props */
export function Consequences({ locked, affected, unasked }) {
  const names = useNames()
  return html`
    ${locked && html`<p class="banner care">Its unencrypted copies stay on their holders until its locks end.</p>`}
    ${affected.map(
      ({ kind, name, peerId = '' }) => html`
        <p class="banner care">
          <span class="wraps">
            ${consequenceOf(kind, name, names([peerId]))}
          </span>
        </p>`,
    )}
    ${unasked.length > 0 && html`<p class="quiet">Links on ${names(unasked)} could not be checked.</p>`}
  `
}

/** @param {string} kind @param {string} name @param {unknown} machine */
function consequenceOf(kind, name, machine) {
  if (kind === 'publication') return html`What was published from it as <bdi>${name}</bdi> stays public.`
  if (kind === 'link')
    return html`The link to <bdi>${name}</bdi> on ${machine} keeps working for anyone who has the address.`
  return html`The ${kind} <bdi>${name}</bdi> stops working for this folder.`
}
