// The catalog tables that hold a peer's state as a member of its cluster. They are cleared when it leaves.

/** Table names by component. They must match those in existing home directories. */
export const clusterTables = { members: 'members', records: 'records', pins: 'replicas' } as const

/** The prefix of the vault's keys in the members table, and of its named roots. */
export const vaultPrefix = 'vault/'

/** The prefix of the named roots that keep the content of links. */
export const linkRootPrefix = 'link/'

/** The prefix of the named roots that keep an expired local pin until its time has demonstrably passed. */
export const expiredRootPrefix = 'expired/'

/** The prefix of the named roots that keep a serving member's copies of published content. */
export const publicRootPrefix = 'public/'
