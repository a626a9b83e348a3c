// The kinds of link in the sharing dialog: who could open each, and which one to preselect. Pure.

/** @typedef {import('../../../api/links.ts').LinkKinds} LinkKinds */

export const hubNotice = 'The hub sees the content and any password.'

const hubText = 'A hub is a machine of yours with a public address, such as a rented server, that passes visitors on.'

const reachText = { everybody: 'from anywhere', home: 'only in your local network', machine: 'only on this machine' }

/** In order of preference, since a browser needs no installation. */
const kinds = /** @type {const} */ ([
  { value: 'direct', label: 'Direct link', who: 'Opens in a browser', more: '' },
  { value: 'web', label: 'Web link', who: 'Opens in a browser through your hub', more: `${hubNotice} ${hubText}` },
  { value: 'ticket', label: 'Ticket', who: 'For a person who has potluck', more: 'Nobody on the way can read it.' },
])

/**
 * The kind that the most people can open.
 * @param {LinkKinds} found
 */
export function widestKind(found) {
  const widestFirst = Object.keys(reachText).flatMap((reach) =>
    kinds.filter(({ value }) => found[value].opens === reach),
  )
  return widestFirst[0]?.value
}

/**
 * The options of a `Choice`.
 * @param {LinkKinds} found
 */
export function kindOptions(found) {
  return kinds.map(({ value, label, who, more }) => {
    const { opens } = found[value]
    if (!opens) return { value, label, hint: `Not available: ${obstacleOf(value, found)}`, disabled: true }

    const isClosed = value === 'direct' && opens === 'machine'
    const advice = isClosed ? 'You can open it to your local network in the next step.' : more
    return { value, label, hint: `${who}, ${reachText[opens]}. ${advice}`.trim() }
  })
}

/**
 * @param {'direct' | 'web' | 'ticket'} kind
 * @param {LinkKinds} found
 */
function obstacleOf(kind, found) {
  if (kind !== 'web') return `${found[kind].why}.`
  if (found.hasHub) return `${found.web.why}. ${hubText}`
  return `it would open from anywhere, but needs a hub, and you have none. ${hubText}`
}
