CREATE DATABASE orders ON (NAME = orders, FILENAME = N'D:\Data\orders.mdf')
    LOG ON (NAME = orders_log, FILENAME = N'L:\Log\orders.ldf');
ALTER DATABASE orders SET RECOVERY FULL;
CREATE LOGIN shop WITH PASSWORD = N'$PASSWORD', DEFAULT_DATABASE = orders;
CREATE LOGIN reports WITH PASSWORD = N'$PASSWORD';
GO
USE orders;
CREATE TABLE dbo.demo (id bigint NOT NULL);
CREATE TABLE dbo.runs (server sysname);
CREATE USER shop FOR LOGIN shop;
CREATE USER reports FOR LOGIN reports;
ALTER ROLE db_owner ADD MEMBER shop;
ALTER ROLE db_datareader ADD MEMBER reports;
GO
EXEC msdb.dbo.sp_add_job @job_name = N'Invoices', @owner_login_name = N'sa';
EXEC msdb.dbo.sp_add_jobstep @job_name = N'Invoices', @step_name = N'write', @database_name = N'orders',
    @command = N'INSERT INTO dbo.runs (server) VALUES (@@SERVERNAME);';
EXEC msdb.dbo.sp_add_jobschedule @job_name = N'Invoices', @name = N'often', @freq_type = 4,
    @freq_interval = 1, @freq_subday_type = 2, @freq_subday_interval = 10;
EXEC msdb.dbo.sp_add_jobserver @job_name = N'Invoices';
GO
-- It has no schedule: the lab takes the backups.
EXEC msdb.dbo.sp_add_job @job_name = N'DatabaseBackup - USER_DATABASES - LOG';
EXEC msdb.dbo.sp_add_jobstep @job_name = N'DatabaseBackup - USER_DATABASES - LOG', @step_name = N'log',
    @command = N'EXECUTE dbo.DatabaseBackup @Databases = ''USER_DATABASES'', @BackupType = ''LOG''';
