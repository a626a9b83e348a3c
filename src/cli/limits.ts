// Durations that only the CLI uses. Shared ones are in src/core.

export const cliTimes = {
  /** `service install` waits this long for the peer before it says that the peer does not answer yet. */
  serviceStartMs: 5_000,
} as const
