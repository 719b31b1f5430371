export * from "../../conf/cli/torture/oracle/resp_client.ts";
