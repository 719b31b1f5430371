/** What a backup has of the search module: its indexes, aliases and dictionaries. */
import { array, type InferOutput, object, string } from "valibot";

/** The commands that create them, in order. Their words have a character for each byte. */
export const searchCommands = array(array(string()));

/** `unsaved` names the indexes whose commands the cluster doesn't know. */
export const savedSearch = object({ commands: searchCommands, unsaved: array(string()) });
export type SavedSearch = InferOutput<typeof savedSearch>;
