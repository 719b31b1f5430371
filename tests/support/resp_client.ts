export * from "../../protocols/redis/oracle/resp_client.ts";
