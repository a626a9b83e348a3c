// How the page names a machine, and shows what it holds and has free. Home, the list of machines and the dialog of one machine
// use the same words.
import { html } from 'htm/preact'
import { freeBytes } from '../space.js'
import { sizeText } from '../words.js'

/** @typedef {import('../../../api/cluster.ts').MemberInfo} MemberInfo */

/**
 * The zones, sorted by name so that each keeps its colour.
 * @param {MemberInfo[]} members
 */
export const zonesOf = (members) => [...new Set(members.map(({ zone }) => zone))].sort()

/**
 * The machine's name, or else the end of its peer ID.
 * @param {{ name?: string | undefined, peerId: string }} member
 */
export const nameOf = ({ name, peerId }) => name ?? `machine ${peerId.slice(-6)}`

/** @param {{ liveness: string }} member */
export const isAway = ({ liveness }) => liveness === 'dead'

/**
 * Describes a member's used and free space.
 * @param {MemberInfo} member
 */
export function spaceText(member) {
  const { stored, used, capacity } = member
  if (used === null) return 'Usage unknown'

  const held = stored === undefined ? `Keeps ${sizeText(used)} for others` : `Holds ${sizeText(stored)}`
  const room = capacity === 0 ? 'offers no space' : `${sizeText(freeBytes(member))} free`
  return `${held}, ${room}`
}

/** @param {{ member: MemberInfo }} props */
export function SpaceBar({ member }) {
  const held = member.stored ?? member.used
  if (held === null || member.capacity === 0) return null

  // The maximum of a progress bar must be positive.
  const total = held + freeBytes(member) || 1
  // Fill at least 1% of the bar, so that a small amount is visible.
  return html`<progress aria-hidden="true" max=${total} value=${held && Math.max(held, total / 100)}></progress>`
}

/** The number of zone colours in style.css. */
const colours = 6

/** @param {{ member: MemberInfo, zones: string[] }} props */
export const Dot = ({ member, zones }) =>
  html`<i class=${`dot zone-${zones.indexOf(member.zone) % colours} ${isAway(member) ? 'offline' : ''}`}></i>`

/** @param {{ members: MemberInfo[] }} props */
export const DotLegend = ({ members }) => html`
  <p class="legend">
    <span>Zone (location):</span>
    ${zonesOf(members).map((zone, at) => html`<span><i class=${`dot zone-${at % colours}`}></i>“${zone}”</span>`)}
    ${members.some(isAway) && html`<span><i class="dot offline"></i>offline</span>`}
  </p>
`
