export * from "../../protocols/redis/oracle/resp_value.ts";
