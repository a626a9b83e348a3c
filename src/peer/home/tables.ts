// The catalog tables that hold a peer's state as a member of its cluster. They are cleared when it leaves.

/** Table names by component. They must match those in existing home directories. */
export const clusterTables = { members: 'members', records: 'records', pins: 'replicas' } as const

/** The prefix of the vault's keys in the members table, and of its named roots. */
export const vaultPrefix = 'vault/'

/** Outside a cluster, the prefix of the named roots that keep content for the Pinning Service API. */
export const requestRootPrefix = 'request/'

/** The prefix of the named roots that keep a serving member's copies of published content. */
export const publicRootPrefix = 'public/'
