// Shows an invite, with the steps for using it on the new machine. It also has the invite's QR code, and the
// warnings about what may keep the machine from joining.
import { html } from 'htm/preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { useLive } from '../live.js'
import { Copy } from '../parts/copy.js'
import { Message } from '../parts/message.js'
import { QrCode } from '../parts/qr.js'

/** @typedef {import('../../../api/cluster.ts').Invited} Invited */
/** @typedef {import('./invite-request.js').Terms} Terms */

/**
 * The peer adds a `note` to an invite that will not work from other networks.
 * @param {Invited | undefined} invite
 */
export const isLocalOnly = (invite) => Boolean(invite?.note)

/** @returns {string[]} */
export const useAddresses = () =>
  useLive((/** @type {{ status?: { addresses?: string[] } }} */ { status }) => status?.addresses) ?? []

const loopbackAddress = /^\/(ip4\/127\.|ip6\/::1\/)/

/** @param {{ invite?: Invited, error?: Error, terms: Terms, isChanged: boolean }} props */
export function Invite({ invite, error, terms: { role, once, expiry }, isChanged }) {
  const isLoopback = useAddresses().every((address) => loopbackAddress.test(address))
  const steps = useRef(/** @type {HTMLElement | null} */ (null))

  // Scroll up to the new invite, which may be a whole screen above the button that created it.
  useLayoutEffect(() => {
    if (!isChanged) steps.current?.closest('dialog')?.scrollTo(0, 0)
  }, [isChanged])

  const command = () => {
    if (invite && !isChanged) return html`<${Copy} text=${`potluck join ${invite.line}`} what="Command" />`

    const progress = error ? 'No invite was created.' : 'Creating the invite …'
    return html`<p class="copy quiet" role="status">${isChanged ? 'Choose “Create the invite” below.' : progress}</p>`
  }

  const admitted = once ? 'one machine' : 'any number of machines'
  const validity = expiry && !invite?.secretAdmits ? `expires in ${expiry}` : 'does not expire'
  // An invite with a role does not contain the cluster secret, so the new machine must reach this one.
  const needsThisMachine = Boolean(invite?.role)
  const { changedOver, reached = [], missed = [] } = invite?.rotated ?? {}
  const endsEarlierInvites = changedOver && reached.length + missed.length > 0

  return html`
    <ol class="how" ref=${steps}>
      <li>
        Copy this invite.
        ${command()}
      </li>
      <li>Install potluck on the other machine, and run <code>potluck start --open</code> there.</li>
      <li>Choose “Join a cluster”, and paste the invite.</li>
    </ol>
    ${error && html`<p class="wrong" role="alert"><${Message} text=${error.message} /></p>`}
    <p class="quiet">
      The invite admits ${admitted} as ${role}, and ${validity}.
      ${!isChanged && invite?.grants && ` It grants access to ${invite.grants.join(', ')}.`}
      ${' '}Anyone who has it can join, so send it privately. ${needsThisMachine && 'This machine must be running when it is used.'}
    </p>
    ${endsEarlierInvites && html`<p class="banner">The cluster’s earlier invites no longer work. Its machines are not affected, even those that are offline.</p>`}
    ${invite?.secretAdmits && html`<p class="banner care">This invite contains the cluster’s secret, because “cluster.expect” is set.</p>`}
    ${isLocalOnly(invite) && isLoopback && html`<p class="banner care">Other machines cannot reach this one. Connect it to a network, or check “Listen addresses” in the settings.</p>`}
  `
}

/** @param {{ line: string }} props */
export function InviteCode({ line }) {
  const [isShown, show] = useState(false)
  return html`
    <details class="extras" onToggle=${() => show(true)}>
      <summary>Show the invite as a QR code</summary>
      ${isShown && html`<${QrCode} text=${line} label="QR code of the invite" />`}
    </details>
  `
}
