// The handler for operations that a simulation starts without depending on their success.

/** Injected faults may make the operation fail. The checks judge the state that it leaves. */
export function mayFailUnderFaults(): undefined {}
