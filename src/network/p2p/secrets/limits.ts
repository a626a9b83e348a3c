// The limits and times of rotations in a cluster with roles, each with its reason.
// Those that also apply without roles are in src/core.

export const rotationLimits = {
  /** How long an admin leaves a secret that does not match the roles to the admin who is presumably replacing it. */
  repairDelayMs: 30_000,
  /** How soon a peer that has connected is checked for being a member. A machine with the wrong kind of key cannot work. */
  arrivalMs: 500,
  /** How far an admin skips ahead to outrank the rotation of a former admin. Far below `limits.generationsAheadMax`. */
  generationsSkippedMax: 16,
}
