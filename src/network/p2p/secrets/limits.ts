// The limits and durations of invites and of rotations of the cluster secret, each with its reason. Those that other
// components also use are in src/core. A "rotation" replaces the secret, and its "generation" is the number of
// rotations so far.

import { KiB } from '../../../base/quantities.ts'

export const rotationLimits = {
  /** How long an admin waits before replacing a secret that does not match the roles. Another admin may be doing so. */
  repairDelayMs: 30_000,
  /** How often to check whether a newly connected peer has proved membership. It may be waiting for the new secret. */
  arrivalMs: 500,
  /**
   * How many generations an admin may skip so that its rotation wins over one made by a former admin. It is far below
   * `generationsAheadMax`, so that all members still accept the result.
   */
  generationsSkippedMax: 16,
  /** The most additional addresses in an invite. This and the next limit keep an invite small enough for a QR code. */
  inviteFurtherMax: 4,
  /** The most characters of all additional addresses together. */
  inviteFurtherCharactersMax: 800,
  /** Maximum length of an encoded invite. */
  inviteCharactersMax: 4_096,
  /** The most invites or tickets that are decoded in one pasted message. */
  invitesInMessageMax: 8,
  /**
   * How far ahead a new secret's generation may be. It allows for missed rotations, but keeps a peer from exhausting
   * the counter.
   */
  generationsAheadMax: 1_024,
  /** Maximum size of the message that gives a hub a new key. It lists the PeerIds of all members. */
  hubKeyBytesMax: 64 * KiB,
  /** Concurrent calls when a new secret is offered to members. */
  callsMax: 16,
  /** How long the old secret stays valid after an exclusion: just enough to give online members the new one. */
  exclusionOverlapMs: 60_000,
  /** How often members that came back are offered the secret that they missed. */
  offerMs: 10_000,
}
