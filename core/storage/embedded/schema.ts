/** The type of a key. The numbers are stored in files: never renumber them. */
export const KeyType = { String: 1, List: 2, Set: 3, SortedSet: 4, Hash: 5, Item: 6, Stream: 7, Array: 8 } as const;
export type KeyType = typeof KeyType[keyof typeof KeyType];

/** The replies of the command TYPE, by KeyType. */
export const typeNames = ["none", "string", "list", "set", "zset", "hash", "item", "stream", "array"] as const;
