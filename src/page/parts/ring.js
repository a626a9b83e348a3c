// The machines of a cluster as a ring: each is an arc, as long as the space that it gives, filled as far as that is taken. Those of
// one zone stand together in one colour; who is away is pale. The list beside it says the same in words, so the picture is
// hidden from screen readers.
import { html } from 'htm/preact'
import { useMemo } from 'preact/hooks'
import { roomBytes } from '../space.js'

const middle = 92
const width = 22
/** Degrees between machines, and between zones. */
const [gap, zoneGap] = [2.4, 7]
/** The arcs of more machines are too short to be filled along the ring: they are filled from its inner edge. */
const longMost = 60

/**
 * Where each machine lies, in degrees from the top, and how full it is: `{ peerId, zone, from, to, part }`. Machines that give little, or nothing, are
 * long enough to be seen. Pure.
 */
export function arcsOf(members) {
  if (members.length === 0) return []
  const zones = zonesOf(members)
  const sorted = members.toSorted((a, b) => zones.indexOf(a.zone) - zones.indexOf(b.zone))
  // Many machines leave no room for gaps.
  const thin = Math.min(1, (30 / members.length) ** 2)
  const gaps = members.length === 1 ? 0 : members.length * gap * thin + zones.length * (zoneGap - gap) * thin
  const total = members.reduce((sum, { capacity }) => sum + capacity, 0) || 1
  const weights = sorted.map(({ capacity }) => Math.max(capacity / total, 0.4 / members.length))
  const scale = (360 - gaps) / weights.reduce((sum, weight) => sum + weight, 0)
  let at = 0
  return sorted.map((member, index) => {
    const { peerId, zone, used } = member
    const from = at
    const to = from + weights[index] * scale
    const isLastOfZone = sorted[index + 1]?.zone !== zone
    at = to + (isLastOfZone ? zoneGap : gap) * thin
    const part = roomBytes(member) > 0 ? Math.min(1, (used ?? 0) / roomBytes(member)) : 0
    return { peerId, zone, from, to, part }
  })
}

/** In the order of their names, so that each keeps its colour. */
export const zonesOf = (members) => [...new Set(members.map(({ zone }) => zone))].sort()

/** What people call it, or the end of its key. */
/** @param {{ name?: string | undefined, peerId: string }} member */
export const nameOf = ({ name, peerId }) => name ?? `machine ${peerId.slice(-6)}`

export const isAway = ({ liveness }) => liveness === 'dead'

/** Shown machines by PeerId in `chosen` stand out; `onChoose` hears of the one under the pointer. */
export function Ring({ members, chosen, onChoose, children }) {
  const arcs = useMemo(() => arcsOf(members), [members])
  const zones = zonesOf(members)
  const byId = new Map(members.map((member) => [member.peerId, member]))
  return html`
    <div class="ring">
      <svg viewBox="0 0 208 208" aria-hidden="true" class=${chosen ? 'choosing' : undefined}>
        ${arcs.map(
          ({ peerId, zone, from, to, part }) => html`
            <g
              key=${peerId}
              class=${`zone-${zones.indexOf(zone) % 6} ${isAway(byId.get(peerId)) ? 'away' : ''} ${chosen?.has(peerId) ? 'chosen' : ''}`}
              onPointerEnter=${() => onChoose?.(peerId)}
              onPointerLeave=${() => onChoose?.(undefined)}
            >
              <path class="room" d=${arc(from, to)} stroke-width=${width} />
              ${part > 0.01 && html`<path class="taken" ...${arcs.length > longMost ? filledUp(from, to, part) : filledAlong(from, to, part)} />`}
            </g>`,
        )}
      </svg>
      <div class="middle">${children}</div>
    </div>
  `
}

const filledAlong = (from, to, part) => ({ d: arc(from, from + (to - from) * part), 'stroke-width': width })
const filledUp = (from, to, part) => ({
  d: arc(from, to, middle - (width * (1 - part)) / 2),
  'stroke-width': width * part,
})

function arc(from, to, radius = middle) {
  // A whole circle begins where it ends, and would be nothing.
  const end = Math.min(to, from + 359.99)
  const point = (degrees) => {
    const angle = ((degrees - 90) * Math.PI) / 180
    return `${(104 + radius * Math.cos(angle)).toFixed(2)} ${(104 + radius * Math.sin(angle)).toFixed(2)}`
  }
  return `M${point(from)}A${radius} ${radius} 0 ${end - from > 180 ? 1 : 0} 1 ${point(end)}`
}
