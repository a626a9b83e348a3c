// Limits and periods for paired devices: how long codes work, how long the listener outlives them, and how soon a
// revocation is noticed at the latest.

export const deviceLimits = {
  /** The default lifetime of a pairing code: long enough to find the phone and read the browser's warning. */
  codeMs: 600_000,
  codeMaxMs: 86_400_000,
  codeBytes: 24,
  /** The most pairing codes that are remembered, whether pending, used or expired. The oldest is dropped first. */
  codesMax: 32,
  /** The listener stays open this long after a code has expired, so that a late scan gets an explanation. */
  afterExpiryMs: 600_000,
  /** The listener stays open this long after the last device was revoked, so that the device gets an explanation. */
  afterRevocationMs: 60_000,
  /**
   * How often a device's key is read again, in case the notification of its removal was lost: `activeCheckMs` during a
   * request, and `idleCheckMs` otherwise.
   */
  activeCheckMs: 5_000,
  idleCheckMs: 60_000,
} as const
