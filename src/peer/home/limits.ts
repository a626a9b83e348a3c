// Limits for the values of settings. Limits that several components use are in src/core.

export const homeLimits = {
  /** The highest value of `repair.concurrency`. More concurrent fetches only slow each other down. */
  repairConcurrencyMax: 16,
} as const
