// Tables of the catalog that hold what a peer knows and keeps as a member of its cluster. They go when it leaves.

/** By component; the names are those in existing homes. */
export const clusterTables = { members: 'members', records: 'records', pins: 'replicas' } as const

/** Of the vault's rows in the table of members, and of its named roots. */
export const vaultPrefix = 'vault/'
