// The limits and durations that only this component uses, each with its reason. Shared ones are in src/core.

export const homeLimits = {
  /** The highest value of `repair.concurrency`. More concurrent fetches only slow each other down. */
  repairConcurrencyMax: 16,
} as const
