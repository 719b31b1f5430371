export * from "../../conf/cli/torture/oracle/resp_value.ts";
