// Limits and periods for paired devices: how long codes work, how long the listener outlives them, and how soon a revocation is
// noticed at the latest.

export const deviceLimits = {
  /** Long enough to find the phone and read the browser's warning. */
  codeMs: 600_000,
  codeMaxMs: 86_400_000,
  codeBytes: 24,
  /** Codes that are remembered, whether pending, used or expired. The oldest is dropped first. */
  codesMax: 32,
  /** The listener stays open this long after a code has expired, so that a late scan gets an explanation. */
  afterExpiryMs: 600_000,
  /** The same after the last device was revoked. */
  afterRevocationMs: 60_000,
  /** How often the key of a device is read again, in case the news of its removal was lost: during a request, and otherwise. */
  activeCheckMs: 5_000,
  idleCheckMs: 60_000,
} as const
