// The limits of `import --from-kubo`. They bound its memory, and how long it waits for Kubo.
import { KiB, MiB } from '../../../base/quantities.ts'

export const importLimits = {
  /** Pins of one node or one cluster state. All are listed in memory, with about 300 bytes each. */
  pinsMax: 2_000_000,
  /** Pins that are copied concurrently. Small ones then share commits and messages. */
  pinsAtOnce: 64,
  /** Of those, the pins that may exceed `smallBytes`. The writer of each buffers several megabytes. */
  largePinsAtOnce: 2,
  smallBytes: 256 * KiB,
  /** The blocks of such a pin that are requested at once. A smaller pin reads one at a time. */
  blocksAtOnce: 8,
  /** Connections to Kubo, which is still in service. */
  connectionsMax: 16,
  /** Roots in one call of `refs`, whose arguments are in its URL. */
  rootsPerCall: 200,
  /** One line or one whole answer of Kubo, a line of a cluster state, and a file of Kubo's repository. */
  answerBytesMax: 4 * MiB,
  whyCharactersMax: 300,
  /** How long Kubo may send nothing. Its pins can be locked for minutes, by a garbage collection. */
  silenceMs: 600_000,
  /** How long the swarm port has to show that it speaks no private protocol. */
  probeMs: 2_000,
  /** How long an import waits for the copies. Later ones are made all the same, and a repetition reports them. */
  copiesMs: 120_000,
} as const
