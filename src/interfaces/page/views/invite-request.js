// The terms of an invite, and the request that creates it. The user chooses terms, `effectiveTerms` adjusts them to
// what is allowed, and `useInvite` sends the request and keeps the latest answer.
import { useLayoutEffect } from 'preact/hooks'
import { useNewest } from '../parts/newest.js'
import { ask } from '../peer.js'

/** @typedef {import('../../../api/cluster.ts').Invited} Invited */
/** @typedef {{ role: string, expiry: string, once: boolean, zone: string, folders: string[] }} Terms */

/** The peer's default. */
export const usualExpiry = '2 days'

/**
 * Adjusts the chosen terms: a storage machine gets no folders, and an invite that grants folders must expire and admit
 * only one machine.
 * @param {Terms} chosen
 * @returns {Terms}
 */
export function effectiveTerms(chosen) {
  if (chosen.role === 'storage' || chosen.folders.length === 0) return { ...chosen, folders: [] }
  return { ...chosen, once: true, expiry: chosen.expiry || usualExpiry }
}

/**
 * The usual terms are left to the peer, so that the page makes the same invite as `potluck invite`.
 * @param {Terms} terms
 */
export function requestOf({ role, expiry, once, zone, folders }) {
  const isUsual = role === 'admin' && expiry === usualExpiry && !once

  return {
    zone: zone.trim() || undefined,
    // The peer also accepts text such as '2 days' for `expiresMs`.
    ...(!isUsual && { role, once, expiresMs: expiry || 'never' }),
    ...(folders.length > 0 && { folders }),
  }
}

/** @typedef {{ invite?: Invited, error?: Error, chosen?: Terms }} Created The outcome of a request, and its terms. */

/**
 * Creates an invite on the first render, and another with each call of `create`. `created` has the latest invite or
 * error. `isChanged` is true if the user has chosen other terms since then.
 * @param {Terms} chosen
 * @param {ReturnType<typeof requestOf>} request
 */
export function useInvite(chosen, request) {
  // Answers can arrive out of order. `newReceiver()` returns a function that stores one, unless a later one is stored.
  const [created, newReceiver] = useNewest(/** @type {Created} */ ({ chosen }))

  const create = () => {
    const outcome = ask('invite', request).then(
      (invite) => ({ invite, chosen }),
      (error) => ({ error, chosen }),
    )
    return outcome.then(newReceiver())
  }
  useLayoutEffect(() => void create(), [])

  const turnOnRendezvous = async () => {
    await ask('config', { key: 'rendezvous', value: 'public' })
    // Discard the invite, which lacks the rendezvous, and its terms. `isChanged` is then true.
    const receive = newReceiver()
    receive({})
  }

  // Every choice makes a new object, so comparing identities is enough.
  return { created, isChanged: created.chosen !== chosen, create, turnOnRendezvous }
}
