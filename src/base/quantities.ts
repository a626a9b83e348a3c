// The units in which limits and durations are written in the source. src/core/units.ts parses and formats them for
// people.

export const KiB = 1024
export const MiB = 1024 * KiB

export const minuteMs = 60_000
export const hourMs = 60 * minuteMs
export const dayMs = 24 * hourMs
