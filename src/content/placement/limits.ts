// How many tokens (positions on the ring) a member gets. Limits that other components share are in src/core.

export const placementLimits = {
  /**
   * A member gets one ring token per this much capacity: 256 for 100 GB. All members must agree on the three values
   * here; see `placementVersion`.
   */
  tokenCapacityBytes: 390_625_000,
  /** The minimum tokens of a member that offers space. With fewer, its share of the ring would vary too much. */
  tokensMin: 16,
  /** The maximum tokens of a member, reached at 1.6 TB. More would make the ring slow to compute on every peer. */
  tokensMax: 4_096,
} as const
